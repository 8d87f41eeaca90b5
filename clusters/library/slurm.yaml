# The contexts of both services come with Muster. Write the names of your clouds
# below: "muster cloud list" shows them.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: slurm
  description: A Slurm cluster whose workers follow the queue, in one cloud or several.
services:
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
    context: slurm-worker
    # The same people in the same order: jobs run as who submits them.
    # parameters: { users: "ada:ada:,emmy:emmy:" }
    flavor: { cpus: 4 }
    dependsOn: [head]
clouds:
  - agent: my-cloud
