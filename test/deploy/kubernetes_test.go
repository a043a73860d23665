// Package deploy checks the manifests in docs/deploy against the Kubernetes API types.
package deploy

import (
	"os"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// decode reads the manifest into the type that its kind names. A field that the
// type does not have is an error.
func decode(t *testing.T) (services map[string]*corev1.Service, set *appsv1.StatefulSet) {
	t.Helper()
	text, err := os.ReadFile("../../docs/deploy/kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	services = make(map[string]*corev1.Service)
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var kind struct{ Kind string }
		if err := yaml.Unmarshal([]byte(document), &kind); err != nil {
			t.Fatal(err)
		}
		var into any
		switch kind.Kind {
		case "Service":
			into = new(corev1.Service)
		case "StatefulSet":
			set = new(appsv1.StatefulSet)
			into = set
		case "PodDisruptionBudget":
			into = new(policyv1.PodDisruptionBudget)
		default:
			t.Fatalf("kind %q", kind.Kind)
		}
		if err := yaml.UnmarshalStrict([]byte(document), into); err != nil {
			t.Errorf("%s: %v", kind.Kind, err)
		}
		if service, is := into.(*corev1.Service); is {
			services[service.Name] = service
		}
	}
	return services, set
}

func TestManifestsDescribeACluster(t *testing.T) {
	services, set := decode(t)
	if set == nil {
		t.Fatal("no StatefulSet")
	}
	if set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		t.Error("podManagementPolicy must be Parallel: the first pod cannot become ready alone")
	}
	peers := services[set.Spec.ServiceName]
	if peers == nil || peers.Spec.ClusterIP != corev1.ClusterIPNone || !peers.Spec.PublishNotReadyAddresses {
		t.Errorf("service %q = %+v; want it headless, with the addresses of pods that are not ready", set.Spec.ServiceName, peers)
	}
	pod := set.Spec.Template
	container := pod.Spec.Containers[0]
	if ready, live := container.ReadinessProbe, container.LivenessProbe; ready.HTTPGet.Path != "/readyz" || live.HTTPGet.Path != "/livez" {
		t.Errorf("probes are %+v and %+v", ready, live)
	}
	ports := make(map[string]corev1.Protocol)
	for _, p := range container.Ports {
		ports[p.Name] = p.Protocol
	}
	for name, service := range services {
		for key, value := range service.Spec.Selector {
			if pod.Labels[key] != value {
				t.Errorf("service %s selects %s=%s, which no pod has", name, key, value)
			}
		}
		for _, p := range service.Spec.Ports {
			if protocol, known := ports[p.TargetPort.StrVal]; p.TargetPort.StrVal != "" && (!known || protocol != p.Protocol) {
				t.Errorf("service %s leads to port %s over %q, which the container does not have", name, p.TargetPort.StrVal, p.Protocol)
			}
		}
	}
	claims := make(map[string]bool)
	for _, c := range set.Spec.VolumeClaimTemplates {
		claims[c.Name] = true
	}
	for _, v := range pod.Spec.Volumes {
		claims[v.Name] = true
	}
	for _, m := range container.VolumeMounts {
		if !claims[m.Name] {
			t.Errorf("volume %s is mounted but not defined", m.Name)
		}
	}
}
