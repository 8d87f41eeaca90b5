# The contexts of both services come with Muster. Write the names of your clouds
# below: "muster cloud list" shows them.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: htcondor
  description: An HTCondor pool whose workers follow the queue, in one cloud or several.
services:
  - name: head
    type: fixed
    context: condor-head
    # People who log in there and submit jobs. Their keys are the text of files like ~/.ssh/id_ed25519.pub
    # parameters: { users: "ada:ada:,emmy:emmy:", keys: "ada:KEY,emmy:KEY" }
    access: public
    demand: { source: htcondor }
    keep: [/var/spool/condor, /var/lib/condor/spool]
    provides: [{ name: collector, port: 9618, probe: { type: tcp } }]
  - name: worker
    type: scalable
    max: 20
    context: condor-worker
    flavor: { cpus: 4 }
    dependsOn: [head]
clouds:
  - agent: my-cloud
