"""The life of a Helm release while visitors write: installation, upgrade, scaling, lost volumes and a restore.

test.sh starts it beside a Kubernetes cluster and an S3 server. Every command of docs/operate/kubernetes.md runs here.
"""

import logging
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import release
from guide import Guide, StepError
from release import kubectl, pod_name, query, wait_for
from visitors import Visitors

CHECKOUT = Path(__file__).resolve().parents[2]
STATE = Path(os.environ["KUBERNETES_STATE"])
IMAGE = "registry.example.com/everdesk"
SITE = "shop"
LOCAL_ADMIN = "http://127.0.0.1:9080"
ONE_MACHINE = """
antiAffinity: preferred
resources:
  requests: {cpu: 100m, memory: 256Mi}
"""
S3 = "Schedule backups to S3"
ENCRYPT = "Encrypt the volumes and the backups"
RESTORE = "Restore a cluster"


class Scenario:
    visitors: Visitors

    def __init__(self, release_commit: str, release_binary: str, binary: str) -> None:
        self.release_commit = release_commit
        self.release_binary = release_binary
        self.binary = binary
        # The directory in which the operator runs the guide's commands.
        self.directory = STATE / "operator"
        (self.directory / "bin").mkdir(parents=True)
        (self.directory / "bin" / "everdesk").symlink_to(binary)
        os.environ["PATH"] = f"{self.directory / 'bin'}:{os.environ['PATH']}"
        self.guide = Guide(CHECKOUT / "docs/operate/kubernetes.md", self.directory)

    def run(self) -> None:
        stages = [
            self.install_the_release,
            self.upgrade,
            self.set_up_backups,
            self.scale_to_five_and_back,
            self.grow_the_volumes,
            self.evict_every_pod_with_its_volume,
            self.rotate_the_token,
            self.delete_everything_and_restore,
        ]
        for stage in stages:
            started = time.monotonic()
            stage()
            self.visitors.check()
            print(
                f"ok: {stage.__name__.replace('_', ' ')} in {time.monotonic() - started:.0f} s; "
                f"{sum(self.visitors.counts())} messages are stored once and in order; "
                f"the longest wait was {self.visitors.take_longest_wait_s():.1f} s"
            )
        assert not self.guide.unused_steps(), f"these steps of the guide did not run: {self.guide.unused_steps()}"
        print(f"{len(stages)} passed, 0 failed")

    def install_the_release(self) -> None:
        checkout = STATE / "release"
        checkout.mkdir()
        archive = subprocess.check_output(["git", "archive", self.release_commit, "docker"], cwd=CHECKOUT)
        subprocess.run(["tar", "--extract"], input=archive, cwd=checkout, check=True)
        self.check_out(checkout, self.release_binary)
        self.guide.set_values(ONE_MACHINE)
        self.guide.follow("Install", 2)
        self.create_namespace()
        self.guide.follow("Install", 4)
        release.wait_until_healthy(3)
        self.guide.follow("Install", 5, 6)
        release.everdesk("site", "add", SITE)
        self.visitors = Visitors(SITE)
        self.visitors.start()

    def upgrade(self) -> None:
        image = self.check_out(CHECKOUT, self.binary)
        # With the old chart's values, the new keys have no defaults.
        self.guide.run("helm upgrade desk docker/helm/everdesk -n desk --reuse-values --dry-run=server >/dev/null")
        old_pods = release.pod_ids()
        self.apply()
        assert set(old_pods.values()).isdisjoint(release.pod_ids().values()), "some pods were not replaced"
        assert all(pod["spec"]["containers"][0]["image"] == image for pod in release.objects("pods").values())
        while (upgrade := query("admin", "upgrade", "status"))["version"] < upgrade["nodes"][0]["max"]:
            self.guide.follow("Upgrade", 3)

    def set_up_backups(self) -> None:
        self.guide.follow(S3, 1, 2)
        self.guide.follow(ENCRYPT, 1, 2, 3)
        self.guide.follow("Back up to a volume", 1, 2)
        self.guide.follow("Apply changes", 2)
        release.status_at(pod_name(0))
        self.guide.follow(ENCRYPT, 4)
        wait_for("encryption", lambda: query("admin", "encryption", "status")["state"] == "encrypted")
        wait_for("the first scheduled backup", lambda: query("admin", "backups", "schedule")["last_success"])
        assert "every 1d to s3://desk/backups, keeping 7" in self.guide.follow(S3, 3)

        self.guide.follow("Back up to a volume", 3)
        verified = self.guide.run('everdesk backup verify "$PWD/desk-backups" --encryption-key-file master.key')
        assert verified.startswith("1 backups"), verified

        # Helm creates a deleted Job again, which must not start another backup.
        next_ms = query("admin", "backups", "schedule")["next_ms"]
        kubectl("delete", "jobs", "--all")
        self.apply()
        kubectl("wait", "jobs", "--all", "--for", "condition=Complete", "--timeout", "5m")
        assert query("admin", "backups", "schedule")["next_ms"] == next_ms, "an unchanged schedule was set again"

    def scale_to_five_and_back(self) -> None:
        old_pods = release.pod_ids()
        self.guide.follow("Add pods", 1)
        self.apply(node_count=5)
        wait_for("replicas on five nodes", lambda: len(set().union(*release.voters(query("status")))) == 5)
        release.wait_until_healthy(5)
        self.visitors.check()
        for number in (4, 3):
            self.remove_last_pod(number)
        assert release.pod_ids() == old_pods, "scaling restarted a pod"

    def remove_last_pod(self, number: int) -> None:
        pod = pod_name(number)
        node = release.node_of(pod)
        self.guide.follow("Remove the last pod", 1, NODE=node)
        wait_for(f"the removal of {node}", lambda: node not in release.members(query("status")))
        self.guide.set_values(f"replicas: {number}")
        self.apply(node_count=number)
        self.guide.follow("Remove the last pod", 3, POD=pod)

    def grow_the_volumes(self) -> None:
        old_pods = release.pod_ids()
        try:
            self.guide.run("helm upgrade desk docker/helm/everdesk -n desk -f desk.yaml --set persistence.size=50Gi")
        except StepError as error:
            assert "Grow the volumes" in str(error), error
        else:
            raise AssertionError("the chart accepted another size for an existing StatefulSet")
        self.guide.follow("Grow the volumes", 1, 2, 3)
        self.apply()
        self.guide.follow("Grow the volumes", 4)
        assert claim_sizes() == ["50Gi"] * 3, claim_sizes()
        assert release.pod_ids() == old_pods, "growing the volumes restarted a pod"

    def evict_every_pod_with_its_volume(self) -> None:
        """Acts like a platform that replaces machines with local disks: it waits only for the PodDisruptionBudget."""
        pods = [pod_name(number) for number in range(3)]
        old_nodes = [release.node_of(pod) for pod in pods]
        kubectl("delete", "pvc", f"data-{pods[0]}", "--wait=false")
        evict_when_allowed(pods[0])
        for number in (1, 2):
            assert not release.evict(pods[number]), "the budget allowed two evictions at once"
            kubectl("delete", "pvc", f"data-{pods[number]}", "--wait=false")
            evict_when_allowed(pods[number])
            replacement = pods[number - 1]
            voters = set().union(*release.voters(query("status", "--admin", LOCAL_ADMIN, pod=replacement)))
            assert voters.isdisjoint(old_nodes[:number]), f"{replacement} was ready while {voters} voted"
        wait_for("three new voters", lambda: set().union(*release.voters(query("status"))).isdisjoint(old_nodes))
        release.status_at(pods[0])
        for node in old_nodes:
            self.guide.follow("Replace a volume", 3, POD=pods[0], NODE=node)
        wait_for("the removal of the old nodes", lambda: len(release.members(query("status"))) == 3)
        wait_for("three ready pods", lambda: len(release.ready_addresses()) == 3)
        assert claim_sizes() == ["50Gi"] * 3, claim_sizes()

    def rotate_the_token(self) -> None:
        """Rotates the founder token without the Secret, replaces a volume, and repairs the mistake."""
        wait_for("the warning about the founder token", lambda: "founder token" in release.everdesk("status"))
        release.everdesk("admin", "credentials", "renew", "founder-token")
        release.wait_until_healthy(3)
        pod = pod_name(0)
        node = release.node_of(pod)
        self.guide.follow("Replace a volume", 1, POD=pod)
        wait_for("the new pod's advice", lambda: "it rejects the token" in kubectl("logs", pod))
        self.guide.follow("Rotate the admin token", 1, 2)
        self.guide.follow("Replace a volume", 2, POD=pod)
        release.status_at(pod)
        self.guide.follow("Replace a volume", 3, POD=pod, NODE=node)
        release.wait_until_healthy(3)

    def delete_everything_and_restore(self) -> None:
        self.guide.set_values("backup: {location: s3://desk/backups, every: 1m, keep: 2}")
        self.apply()
        required_counts = self.visitors.counts()
        # The first backup that finishes may have started before these messages.
        wait_for_next_backup()
        wait_for_next_backup()
        name = query("status")["name"]
        self.guide.follow(RESTORE, 1)
        self.visitors.stop()
        kubectl("delete", "namespace", release.NAMESPACE)
        acknowledged = sum(self.visitors.counts())

        self.create_namespace()
        self.guide.follow(S3, 1)
        self.guide.follow(ENCRYPT, 2)
        self.guide.follow("Back up to a volume", 1)
        started = time.monotonic()
        self.guide.follow(RESTORE, 3)
        restore_s = time.monotonic() - started
        assert "This is a copy" in self.guide.follow(RESTORE, 4)
        assert query("status")["name"] == name
        self.visitors.check_restored(required_counts)
        print(
            f"restored {sum(self.visitors.counts())} of {acknowledged} messages in {restore_s:.0f} s, "
            f"including all {sum(required_counts)} that had to be in the backup"
        )

        self.visitors.start()
        assert query("admin", "backups", "schedule")["schedule"] is None, "a copy has a schedule"
        self.guide.follow(RESTORE, 6)
        release.wait_until_healthy(3)
        wait_for_next_backup()
        self.apply()

    def check_out(self, checkout: Path, binary: str) -> str:
        """Gives the operator this checkout's chart, and the cluster its image. Returns the image's name."""
        (version,) = re.findall(r'appVersion: "(.*)"', (checkout / "docker/helm/everdesk/Chart.yaml").read_text())
        image = f"{IMAGE}:{version}"
        subprocess.run([CHECKOUT / "docker/kubernetes/image.sh", "everdesk", image, checkout, binary], check=True)
        link = self.directory / "docker"
        link.unlink(missing_ok=True)
        link.symlink_to(checkout / "docker")
        return image

    def create_namespace(self) -> None:
        self.guide.follow("Install", 3)
        kubectl("label", "namespace", release.NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")

    def apply(self, node_count: int = 3) -> None:
        self.guide.follow("Apply changes", 2)
        release.wait_until_healthy(node_count)


def claim_sizes() -> list[str]:
    return [claim["spec"]["resources"]["requests"]["storage"] for claim in release.objects("pvc").values()]


def evict_when_allowed(pod: str) -> None:
    wait_for(f"the eviction of {pod}", lambda: release.evict(pod))


def wait_for_next_backup() -> None:
    before = query("admin", "backups", "schedule")["last_success"]
    wait_for("a scheduled backup", lambda: query("admin", "backups", "schedule")["last_success"] != before)


def main() -> None:
    logging.basicConfig(filename=STATE / "logs" / "scenario.log", level=logging.INFO, format="%(asctime)s %(message)s")
    try:
        Scenario(*sys.argv[1:]).run()
    except Exception:
        release.save_diagnostics(STATE / "logs")
        print(f"FAILED: the logs are in {STATE / 'logs'}")
        raise


if __name__ == "__main__":
    main()
