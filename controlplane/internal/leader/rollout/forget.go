package rollout

import "slices"

// Forget also removes a node from the revisions that had to reach it.
func (r *Rollout) Forget(id string) {
	r.Gone(id)
	for i, a := range r.aimed {
		if at, found := slices.BinarySearch(a.nodes, id); found {
			r.aimed[i].nodes = slices.Delete(a.nodes, at, at+1)
		}
	}
}
