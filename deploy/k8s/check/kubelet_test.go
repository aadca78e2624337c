package check

import (
	"maps"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// kubelet starts rendered containers as processes, with folders for volumes and loopback for the network.
type kubelet struct {
	dir      string
	commands string                       // What the guide has run.
	data     map[string]map[string]string // ConfigMaps and Secrets, by name.
	address  map[string]string            // By app, and "nats" and "admin".
}

func newKubelet(t *testing.T, commands string) *kubelet {
	k := &kubelet{dir: t.TempDir(), commands: commands, data: map[string]map[string]string{}, address: map[string]string{}}
	compile := exec.CommandContext(t.Context(), "go", "build", "-o", k.dir+"/", "./dataplane/cmd/dataplane", "./controlplane/cmd/controlplane")
	compile.Dir = "../../.."
	compile.Env = append(compile.Environ(), "GOWORK=")
	compile.Stderr = t.Output()
	must(t, compile.Run())
	for _, secret := range regexp.MustCompile(`create secret generic (\S+)(.*)`).FindAllStringSubmatch(commands, -1) {
		k.data[secret[1]] = map[string]string{}
		for _, literal := range strings.Split(secret[2], " --from-literal=")[1:] {
			key, value, _ := strings.Cut(literal, "=")
			k.data[secret[1]][key] = value
		}
	}
	for _, name := range []string{nodes, controllers, "nats", "admin"} {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		must(t, err)
		defer listener.Close() // All stay open until the end, so that they differ.
		k.address[name] = listener.Addr().String()
	}
	return k
}

func (k *kubelet) addConfigMaps(all []any) {
	for _, o := range all {
		if m, ok := o.(*corev1.ConfigMap); ok {
			k.data[m.Name] = m.Data
		}
	}
}

// start runs a pod until the test ends.
func (k *kubelet) start(t *testing.T, app string, pod corev1.PodSpec) {
	container := pod.Containers[0]
	if !strings.Contains(k.commands, "docker push "+container.Image+"\n") {
		t.Fatalf("the guide does not push %s", container.Image)
	}
	root := filepath.Join(k.dir, app)
	k.mount(t, root, pod)
	program, _, _ := strings.Cut(path.Base(container.Image), ":")
	process := exec.Command(filepath.Join(k.dir, program), container.Args...)
	network := strings.NewReplacer("0.0.0.0:4222", k.address["nats"], "control-plane-nats:4222", k.address["nats"], "0.0.0.0:8081", k.address["admin"])
	for name, value := range k.variables(container) {
		if path.IsAbs(value) {
			value = root + value
		}
		process.Env = append(process.Env, name+"="+network.Replace(value))
	}
	process.Env = append(process.Env, "APIPROXY_LISTEN="+k.address[app], "APIPROXY_DRAIN_DELAY=0s")
	process.Stderr = t.Output()
	must(t, process.Start())
	t.Cleanup(func() {
		must(t, process.Process.Signal(syscall.SIGTERM))
		must(t, process.Wait())
	})
}

func (k *kubelet) variables(container corev1.Container) map[string]string {
	all := map[string]string{"APIPROXY_DATA_DIR": "/data"} // The images set this.
	for _, source := range container.EnvFrom {
		if source.ConfigMapRef != nil {
			maps.Copy(all, k.data[source.ConfigMapRef.Name])
		} else {
			maps.Copy(all, k.data[source.SecretRef.Name])
		}
	}
	for _, variable := range container.Env {
		all[variable.Name] = variable.Value
		if from := variable.ValueFrom; from != nil {
			all[variable.Name] = k.data[from.SecretKeyRef.Name][from.SecretKeyRef.Key]
		}
	}
	return all
}

func (k *kubelet) mount(t *testing.T, root string, pod corev1.PodSpec) {
	files := map[string]map[string]string{}
	for _, volume := range pod.Volumes {
		switch {
		case volume.ConfigMap != nil:
			files[volume.Name] = k.data[volume.ConfigMap.Name]
		case volume.Secret != nil:
			files[volume.Name] = k.data[volume.Secret.SecretName]
		}
	}
	for _, mount := range pod.Containers[0].VolumeMounts {
		must(t, os.MkdirAll(root+mount.MountPath, 0o700))
		for name, text := range files[mount.Name] {
			must(t, os.WriteFile(filepath.Join(root, mount.MountPath, name), []byte(text), 0o600))
		}
	}
}
