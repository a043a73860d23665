package deploy

import (
	"flag"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
)

var update = flag.Bool("update", false, "write kubernetes.yaml from the chart")

const (
	checkout     = "../../"
	chart        = checkout + "docs/deploy/chart"
	manifestFile = checkout + "docs/deploy/kubernetes.yaml"
)

const manifestHead = `# Three peers in front of two SRS origins. Generated from the folder chart by: go test -C test/deploy -update
# First bring the image into your cluster: see docs/deploy/README.md, "The image in Kubernetes".
#
#   kubectl create secret generic srsx --from-literal=cluster.key="$(srsx keygen)" --from-literal=register.token="$(openssl rand -hex 16)"
#   kubectl apply -f kubernetes.yaml
#   kubectl exec srsx-0 -- /srsx origin list
#   kubectl get service srsx    # then publish to rtmp://EXTERNAL-IP/live/NAME, and open http://EXTERNAL-IP/
#
# A peer that returns with an empty volume replaces its predecessor, and is ready when it votes.
`

func read(t *testing.T, path string) string {
	t.Helper()

	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	return string(text)
}

// run returns the output of a program that make deps installs if it has micromamba.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()

	path, err := exec.LookPath(checkout + ".tools/bin/" + program)
	if err != nil {
		path, err = exec.LookPath(program)
	}
	if err != nil {
		t.Skipf("%s is missing: install it, or run make deps with micromamba installed", program)
	}

	var errs strings.Builder
	cmd := exec.CommandContext(t.Context(), path, args...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", program, args, err, out, &errs)
	}

	return string(out)
}

// render leaves out the lines in which versions of Helm differ.
func render(t *testing.T, release string, flags ...string) string {
	t.Helper()

	text := run(t, "helm", append([]string{"template", release, chart}, flags...)...)

	return strings.TrimPrefix(regexp.MustCompile(`(?m)^(# Source: .*)?\n`).ReplaceAllString(text, ""), "---\n")
}

func TestManifestIsGeneratedFromTheChart(t *testing.T) {
	run(t, "helm", "lint", "--strict", chart)

	want := manifestHead + render(t, "srsx")
	if *update {
		err := os.WriteFile(manifestFile, []byte(want), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}

	if read(t, manifestFile) != want {
		t.Error("kubernetes.yaml is out of date: go test -C test/deploy -update")
	}
}

func TestChartHasTheVersionOfTheSource(t *testing.T) {
	version := strings.TrimPrefix(read(t, checkout+"cmd/srsx/VERSION"), "v")
	if !strings.Contains(read(t, chart+"/Chart.yaml"), "appVersion: "+version) {
		t.Errorf("Chart.yaml lacks appVersion: %s", version)
	}
}

func TestChartWithEdgesAndExistingOrigins(t *testing.T) {
	m := decodeText(t, render(t, "tv", "--set", "edges.replicas=2,origins.srs.replicas=0,peers.replicas=7",
		"--set-json", `origins.existing=[{"id":"mine","address":"10.0.0.5","rtmp":1935}]`, "--set-json", `peers.config={"origin-pages":true}`))
	if m.origins != nil || m.edges == nil || m.services["tv-edge"] == nil {
		t.Fatalf("origins = %v, edges = %v; want only edges, with a service", m.origins, m.edges)
	}

	config := m.configs["tv"].Data["srsx.yaml"]
	for _, want := range []string{"id: mine", "origin-pages: true", "role: edge", "@/etc/srsx/edge.token"} {
		if !strings.Contains(config, want) || strings.Contains(config, "id: srs") {
			t.Errorf("the peers' file lacks %q, or has SRS:\n%s", want, config)
		}
	}

	edge := m.edges.Spec.Template.Spec
	if !slices.Contains(edge.Containers[0].Args, "-upstream="+m.peers.Spec.ServiceName) || len(edge.Volumes[1].Secret.Items) != 1 {
		t.Errorf("edge = %+v; want it to pull from the peers, with only its own secret", edge)
	}

	if args := m.peers.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "-bootstrap-expect=4") {
		t.Errorf("args = %v; want a majority of seven peers to form the cluster", args)
	}
}

func TestChartTakesTheUsualValues(t *testing.T) {
	const own = `{"replicas":3,"storageClass":"fast","tolerations":[{"key":"own"}],"extraEnv":[{"name":"OWN"}],` +
		`"extraVolumes":[{"name":"own"}],"extraVolumeMounts":[{"name":"own"}]}`
	m := decodeText(t, render(t, "tv", "--set-json", "image.tag=20270102,peers="+own+",edges="+own+",origins.srs="+own,
		"--set-json", `tolerations=[{"key":"all"}],affinity={"nodeAffinity":{}},podLabels={"app":"other","team":7}`,
		"--set", "apiToken=true,nodeSelector.pool=media,priorityClassName=high,podAnnotations.note=a,image.pullSecrets[0].name=login"))

	for name, pod := range map[string]corev1.PodTemplateSpec{"tv": m.peers.Spec.Template, "tv-edge": m.edges.Spec.Template, "tv-srs": m.origins.Spec.Template} {
		spec := pod.Spec
		container := spec.Containers[0]
		avoided := spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm.LabelSelector
		hasToken := slices.Contains(container.Env, corev1.EnvVar{Name: "PROXY_TOKEN", Value: "@/etc/srsx/api.token"})

		for value, isRight := range map[string]bool{
			"affinity":          avoided.MatchLabels["app"] == name && spec.Affinity.NodeAffinity != nil,
			"nodeSelector":      spec.NodeSelector["pool"] == "media",
			"tolerations":       len(spec.Tolerations) == 1 && spec.Tolerations[0].Key == "own",
			"priorityClassName": spec.PriorityClassName == "high",
			"pullSecrets":       len(spec.ImagePullSecrets) == 1,
			"podLabels":         pod.Labels["app"] == name && pod.Labels["team"] == "7",
			"podAnnotations":    pod.Annotations["note"] == "a" && len(pod.Annotations) > 1,
			"extraEnv":          slices.Contains(container.Env, corev1.EnvVar{Name: "OWN"}),
			"extraVolumes":      slices.Contains(spec.Volumes, corev1.Volume{Name: "own"}),
			"extraVolumeMounts": slices.ContainsFunc(container.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "own" }),
			"apiToken":          hasToken == (name == "tv"),
			"tag":               name == "tv-srs" || container.Image == "srsx:20270102",
		} {
			if !isRight {
				t.Errorf("%s has the wrong %s", name, value)
			}
		}
	}

	if class := m.peers.Spec.VolumeClaimTemplates[0].Spec.StorageClassName; class == nil || *class != "fast" {
		t.Errorf("storage class = %v; want fast", class)
	}
}

func TestOnlyThePeersReachTheOrigins(t *testing.T) {
	m := decodeText(t, render(t, "tv", "--set", "edges.replicas=1"))
	if m.policy == nil {
		t.Fatal("the origins have no NetworkPolicy")
	}

	want := networkingv1.NetworkPolicySpec{
		PodSelector: *m.origins.Spec.Selector,
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
		Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{{PodSelector: m.peers.Spec.Selector}}}},
	}
	if !reflect.DeepEqual(m.policy.Spec, want) {
		t.Errorf("policy = %+v; want %+v", m.policy.Spec, want)
	}

	container := m.origins.Spec.Template.Spec.Containers[0]
	for _, port := range container.Ports {
		opensIt := func(v corev1.EnvVar) bool {
			return strings.HasSuffix(v.Name, "_LISTEN") && v.Value == strconv.Itoa(int(port.ContainerPort))
		}
		if port.HostPort != 0 || !slices.ContainsFunc(container.Env, opensIt) {
			t.Errorf("port %s must listen at the pod's address, and only there", port.Name)
		}
	}
}

func TestOnlyTheChartsOwnOriginsCountAsPrivate(t *testing.T) {
	for existing, want := range map[string]bool{`[]`: true, `[{"id":"mine","address":"10.0.0.5","rtmp":1935}]`: false} {
		config := decodeText(t, render(t, "tv", "--set-json", "origins.existing="+existing)).configs["tv"].Data["srsx.yaml"]
		if strings.Contains(config, "private-origins: true") != want {
			t.Errorf("with the existing origins %s, the peers' file is:\n%s", existing, config)
		}
	}
}

func TestWorkflowsPassActionlint(t *testing.T) {
	run(t, "actionlint", checkout+".github/workflows/ci.yml", checkout+".github/workflows/release.yml")
}
