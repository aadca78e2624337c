name: Something is missing
description: A wish, or a change that you want to make.
labels: [enhancement]
body:
  - type: textarea
    id: problem
    attributes:
      label: What do you want to do, and what stops you?
      description: The situation before a solution. What is not meant to be is listed in docs/internals/architecture.md under "Non-goals".
    validations:
      required: true
  - type: textarea
    id: idea
    attributes:
      label: What could it look like?
      description: The setting, metric, call or message, as its user would see it. docs/internals/code-map.md says where such a change belongs.
  - type: textarea
    id: others
    attributes:
      label: How do others do it?
      description: Envoy, HAProxy, nginx, Kong, or a standard.
