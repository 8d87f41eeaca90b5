import { DISTRIBUTIONS } from '@muster/contexts/distributions/distributions.ts'

/** The address of the instance `plain-head`, in the first LXD cloud. */
export const HEAD_ADDRESS = '10.81.1.10'

const CONFIGURE = `printf '%064d' 7 > /etc/munge/munge.key
cat > /etc/slurm/slurm.conf <<'CONF'
ClusterName=plain
SlurmctldHost=plain-head(${HEAD_ADDRESS})
SlurmUser=slurm
StateSaveLocation=/var/lib/slurm/slurmctld
SlurmdSpoolDir=/var/lib/slurm/slurmd
MaxNodeCount=100
SelectType=select/cons_tres
ProctrackType=proctrack/linuxproc
PartitionName=main Nodes=ALL Default=YES State=UP
CONF
echo 'SLURMD_OPTIONS="-Z --conf CPUs=1"' > /etc/default/slurmd
systemctl restart munge`

/** Otherwise apt would start slurmd, which from Debian 13 on waits 90 s for a configuration. */
const NO_START = { path: '/usr/sbin/policy-rc.d', content: '#!/bin/sh\nexit 101\n', permissions: '0755' }

/** User-data that sets up Slurm with cloud-init alone, from the same packages as Muster, for benchmarks. */
export function plainSlurmUserData(role: 'slurm-head' | 'slurm-worker', extras: readonly string[] = []): string {
  const software = DISTRIBUTIONS['debian-12'].software[role]
  const packages = [...('packages' in software ? software.packages : []), ...extras]
  const unit = role === 'slurm-head' ? 'slurmctld' : 'slurmd'
  return `#cloud-config\n${JSON.stringify({ write_files: [NO_START], packages, runcmd: [`${CONFIGURE}\nsystemctl restart ${unit}`] })}\n`
}
