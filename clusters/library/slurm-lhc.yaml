apiVersion: muster/v1
kind: Cluster
metadata:
  name: slurm-lhc
  description: A Slurm cluster with the LHC experiment software and a CVMFS cache in each cloud.
services:
  - name: cache
    type: fixed
    placement: perCloud
    context: muster/squid-cache
    parameters: { size: 10000 }
    flavor: { diskGiB: 20 }
    provides: [{ name: http, port: 3128, probe: { type: tcp } }]
  - name: head
    type: fixed
    context: muster/slurm-lhc-head
    flavor: { diskGiB: 20 }
    access: public
    demand: { source: slurm }
    volumes: [{ name: home, sizeGiB: 50 }]
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - name: worker
    type: scalable
    max: 20
    context: muster/slurm-lhc-worker
    parameters: { cache: 20000 }
    flavor: { cpus: 4, diskGiB: 40 }
    dependsOn: [cache, head]
home: { volume: home }
# You become the first admin. To add others: users: [{ name: emmy, keys: ["ssh-ed25519 AAAA…"] }]
clouds: # see "muster cloud list"
  - agent: my-cloud
