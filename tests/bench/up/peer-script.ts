import { STOCK_IMAGE } from '../../up/site.ts'

/*
 * What an expert would write instead of using Muster: head and worker boot together, without a gateway, and cloud-init
 * sets up nothing but Slurm. The scripts are frozen, like the model, so they share no code with Muster.
 */

const HEAD_ADDRESS = '10.81.1.10'

/** The packages of Muster 0.3, without its compilers. */
const COMMON = ['munge', 'slurm-client', 'wireguard-tools', 'wireguard-go', 'rsync', 'sudo']
const PACKAGES = {
  slurmctld: [...COMMON, 'slurmctld', 'slurmdbd', 'mariadb-server-core', 'mariadb-client-core'],
  slurmd: [...COMMON, 'slurmd'],
}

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
echo 'SLURMD_OPTIONS="-Z --conf CPUs=2"' > /etc/default/slurmd
systemctl restart munge`

/** Otherwise apt would start slurmd, which from Debian 13 on waits 90 s for a configuration. */
const NO_START = { path: '/usr/sbin/policy-rc.d', content: '#!/bin/sh\nexit 101\n', permissions: '0755' }
const NO_RECOMMENDS = { path: '/etc/apt/apt.conf.d/99minimal', content: 'APT::Install-Recommends "false";\n' }

function launch(name: string, daemon: keyof typeof PACKAGES, options = ''): string {
  const config = {
    write_files: [NO_START, NO_RECOMMENDS],
    packages: PACKAGES[daemon],
    runcmd: [`${CONFIGURE}\nsystemctl restart ${daemon}`],
  }
  return `cat >${name}.yaml <<'END'
#cloud-config
${JSON.stringify(config)}
END
lxc launch --quiet ${STOCK_IMAGE} ${name} ${options} --config limits.cpu=2 --config limits.memory=2GiB \\
  --config cloud-init.user-data="$(cat ${name}.yaml)" </dev/null`
}

/** One connection waits on the head, and runs the job as soon as the worker is idle. */
function runOn(worker: string): string {
  return `lxc exec plain-head -- timeout 600 sh -c '
  until [ -e /run/cloud-init/result.json ] && sinfo --noheader --nodes=${worker} | grep -q idle; do sleep 0.2; done
  srun --nodelist=${worker} sort' <project/input >project/result`
}

/** Shell commands for the laptop. The first two sort `project/input` into `project/result`. */
export const PEER = {
  newCluster: `${launch('plain-head', 'slurmctld', `--device eth0,ipv4.address=${HEAD_ADDRESS}`)} &
${launch('plain-worker-1', 'slurmd')} &
wait
${runOn('plain-worker-1')}`,
  newWorker: `${launch('plain-worker-2', 'slurmd')}\n${runOn('plain-worker-2')}`,
  remove: `for name in plain-head plain-worker-1 plain-worker-2; do lxc delete --force $name & done
wait
! lxc list --format csv --columns n | grep plain-`,
} as const
