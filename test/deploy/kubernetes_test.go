// Package deploy checks the manifests in docs/deploy against the Kubernetes API types.
package deploy

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// manifest is the objects of kubernetes.yaml, or of the chart with other values.
type manifest struct {
	services map[string]*corev1.Service
	configs  map[string]*corev1.ConfigMap
	peers    *appsv1.StatefulSet
	origins  *appsv1.Deployment
	edges    *appsv1.Deployment
	policy   *networkingv1.NetworkPolicy
}

func decode(t *testing.T) manifest {
	t.Helper()

	m := decodeText(t, read(t, manifestFile))
	if m.peers == nil || m.origins == nil {
		t.Fatal("want a StatefulSet of peers and a Deployment of origins")
	}

	return m
}

// decodeText reads each object into the type that its kind names. A field that the
// type does not have is an error.
func decodeText(t *testing.T, text string) manifest {
	t.Helper()
	m := manifest{services: make(map[string]*corev1.Service), configs: make(map[string]*corev1.ConfigMap)}
	for document := range strings.SplitSeq(text, "\n---\n") {
		var head struct {
			Kind     string
			Metadata struct{ Name string }
		}
		if err := yaml.Unmarshal([]byte(document), &head); err != nil {
			t.Fatal(err)
		}
		var into any
		switch head.Kind {
		case "Service":
			m.services[head.Metadata.Name] = new(corev1.Service)
			into = m.services[head.Metadata.Name]
		case "ConfigMap":
			m.configs[head.Metadata.Name] = new(corev1.ConfigMap)
			into = m.configs[head.Metadata.Name]
		case "StatefulSet":
			m.peers = new(appsv1.StatefulSet)
			into = m.peers
		case "Deployment":
			deployment := new(appsv1.Deployment)
			into = deployment
			if strings.HasSuffix(head.Metadata.Name, "-edge") {
				m.edges = deployment
			} else {
				m.origins = deployment
			}
		case "NetworkPolicy":
			m.policy = new(networkingv1.NetworkPolicy)
			into = m.policy
		case "PodDisruptionBudget":
			into = new(policyv1.PodDisruptionBudget)
		default:
			t.Fatalf("kind %q", head.Kind)
		}
		if err := yaml.UnmarshalStrict([]byte(document), into); err != nil {
			t.Errorf("%s: %v", head.Kind, err)
		}
	}
	return m
}

func TestPeersFindEachOther(t *testing.T) {
	m := decode(t)
	if m.peers.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		t.Error("podManagementPolicy must be Parallel: the first pod cannot become ready alone")
	}
	peers := m.services[m.peers.Spec.ServiceName]
	if peers == nil || peers.Spec.ClusterIP != corev1.ClusterIPNone || !peers.Spec.PublishNotReadyAddresses {
		t.Errorf("service %q = %+v; want it headless, with the addresses of pods that are not ready", m.peers.Spec.ServiceName, peers)
	}
	container := m.peers.Spec.Template.Spec.Containers[0]
	if ready, live := container.ReadinessProbe, container.LivenessProbe; ready.HTTPGet.Path != "/readyz?degraded=true" || live.HTTPGet.Path != "/livez" {
		t.Errorf("probes are %+v and %+v", ready, live)
	}
	if slices.ContainsFunc(container.Args, func(arg string) bool { return strings.HasPrefix(arg, "-advertise") }) {
		t.Error("with -advertise, WebRTC offers only the pod's address")
	}
}

func TestPeersFindTheOrigins(t *testing.T) {
	m := decode(t)
	var config struct{ Origins []struct{ Address string } }
	if err := yaml.Unmarshal([]byte(m.configs["srsx"].Data["srsx.yaml"]), &config); err != nil || len(config.Origins) != 1 {
		t.Fatalf("origins = %+v, %v; want one name", config, err)
	}
	service := m.services[config.Origins[0].Address]
	if service == nil || service.Spec.ClusterIP != corev1.ClusterIPNone || service.Spec.PublishNotReadyAddresses {
		t.Errorf("service of the origins = %+v; want it headless, without terminating pods", service)
	}
}

func TestServicesHaveNoSessionAffinity(t *testing.T) {
	for name, service := range decode(t).services {
		if service.Spec.SessionAffinity == corev1.ServiceAffinityClientIP {
			t.Errorf("service %s has session affinity, which the default controller of AWS refuses", name)
		}
	}
}

func TestPodsFitASmallNode(t *testing.T) {
	m := decode(t)
	requested := func(replicas *int32, pod corev1.PodTemplateSpec) int64 {
		return int64(*replicas) * pod.Spec.Containers[0].Resources.Requests.Cpu().MilliValue()
	}
	total := requested(m.peers.Spec.Replicas, m.peers.Spec.Template) + requested(m.origins.Spec.Replicas, m.origins.Spec.Template)
	if total > 1000 {
		t.Errorf("the pods request %d millicores; want at most one core", total)
	}
}

func TestServicesAndVolumesLeadSomewhere(t *testing.T) {
	m := decode(t)
	pods := map[string]corev1.PodTemplateSpec{"srsx": m.peers.Spec.Template, "srs": m.origins.Spec.Template}
	for name, service := range m.services {
		app := service.Spec.Selector["app"]
		if pods[app].Labels["app"] != app || len(service.Spec.Selector) != 1 {
			t.Fatalf("service %s selects %v, which no pod has", name, service.Spec.Selector)
		}
		for _, p := range service.Spec.Ports {
			isTarget := func(port corev1.ContainerPort) bool {
				return port.Name == p.TargetPort.StrVal && port.Protocol == p.Protocol
			}
			if p.TargetPort.StrVal != "" && !slices.ContainsFunc(pods[app].Spec.Containers[0].Ports, isTarget) {
				t.Errorf("service %s leads to port %s over %q, which the container does not have", name, p.TargetPort.StrVal, p.Protocol)
			}
		}
	}
	for _, pod := range pods {
		volumes := make(map[string]bool)
		for _, c := range m.peers.Spec.VolumeClaimTemplates {
			volumes[c.Name] = true
		}
		for _, v := range pod.Spec.Volumes {
			volumes[v.Name] = v.ConfigMap == nil || m.configs[v.ConfigMap.Name] != nil
		}
		for _, mount := range pod.Spec.Containers[0].VolumeMounts {
			if !volumes[mount.Name] {
				t.Errorf("volume %s is mounted but not defined", mount.Name)
			}
		}
	}
}
