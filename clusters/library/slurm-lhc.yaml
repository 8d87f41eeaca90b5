# The contexts of these services come with Muster. Write the names of your clouds
# below: "muster cloud list" shows them.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: slurm-lhc
  description: A Slurm cluster for jobs with the software of the LHC experiments, and a cache for it in each cloud.
services:
  - name: cache
    type: fixed
    placement: perCloud
    context: squid-cache
    parameters: { size: 20000 }
    provides: [{ name: http, port: 3128, probe: { type: tcp } }]
  - name: head
    type: fixed
    context: slurm-head
    # People who log in there and submit jobs. Their keys are the text of files like ~/.ssh/id_ed25519.pub
    # parameters: { users: "ada:ada:,emmy:emmy:", keys: "ada:KEY,emmy:KEY" }
    access: public
    demand: { source: slurm }
    keep: [/var/lib/slurm/slurmctld]
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - name: worker
    type: scalable
    max: 20
    context: slurm-lhc-worker
    # Add the same people in the same order, as "users": jobs run as who submits them.
    parameters: { cache: 20000 }
    flavor: { cpus: 4 }
    dependsOn: [cache, head]
clouds:
  - agent: my-cloud
