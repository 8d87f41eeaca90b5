import { OVERLAY_INTERFACE } from '@muster/protocol/network/addresses.ts'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'

/**
 * Shell commands that print `MpiDefault=pmix` if Slurm can load PMIx. Without the library, that setting would make
 * every `srun` fail. Slurm 22.05 opens it by the name that distributions have only in the much larger development package.
 */
export const DETECT_PMIX = `for library in /usr/lib/*/pmix2/lib/libpmix.so.2 /usr/lib64/libpmix.so.2; do
  [ ! -e "$library" ] || [ -e "\${library%.2}" ] || ln -sf libpmix.so.2 "\${library%.2}"
done
for library in /usr/lib/*/pmix2/lib/libpmix.so /usr/lib64/libpmix.so; do
  if [ -e "$library" ] && ls /usr/lib/*/slurm-wlm/mpi_pmix.so /usr/lib64/slurm/mpi_pmix.so 2>/dev/null | grep -q .; then
    echo MpiDefault=pmix
    break
  fi
done`

/** Variables that select the interface for data: of libfabric (MPICH, Intel MPI), NCCL and Gloo. */
const DATA_VARIABLES = ['FI_TCP_IFACE', 'NCCL_SOCKET_IFNAME', 'GLOO_SOCKET_IFNAME']

/** Returns the task prolog, which sets the environment for MPI. A variable that the user has set is kept. */
export function taskProlog(cluster: MachineSetup | undefined): string {
  return `default() { printenv "$1" >/dev/null || echo "export $1=$2"; }
# With PMIx 5, tasks cannot open the shared memory that slurmstepd creates for them.
default PMIX_MCA_gds hash
# Conda's PMIx has no MUNGE plugin, and every rank would warn about that. The server also accepts a socket's credentials.
default PMIX_MCA_psec ^munge
# A job's CPUs are threads, but Open MPI 4 and 5 count cores, and would refuse to start that many processes.
default OMPI_MCA_hwloc_base_use_hwthreads_as_cpus 1
default PRTE_MCA_rmaps_default_mapping_policy :hwtcpus
${cluster === undefined ? '' : selectNetwork(cluster)}`
}

/**
 * Returns the part of the task prolog that selects a job's network: its cloud's own if all its nodes are in one cloud,
 * and otherwise the overlay. Left alone, Open MPI dials every address of a peer, including private ones of other
 * clouds.
 */
function selectNetwork({ name, cloud, network }: MachineSetup): string {
  if (network === undefined) return ''
  return `interface=$(awk '$2 == "00000000" && $8 == "00000000" { print $1; exit }' /proc/net/route)
# Slurm is only asked if the job has nodes of another service or cloud.
case \${SLURM_JOB_NODELIST#${name.replace(/\d+$/, '')}} in
  *[a-z]*) if sinfo --noheader --Node --nodes="$SLURM_JOB_NODELIST" --format=,%f, | grep -qvF ,${cloud},; then interface=; fi ;;
esac
if [ -z "$interface" ]; then
  interface=${OVERLAY_INTERFACE}
  default UCX_NET_DEVICES $interface
fi
# Open MPI rejects an include list together with an exclude list.
[ -n "$OMPI_MCA_btl_tcp_if_exclude" ] || default OMPI_MCA_btl_tcp_if_include $interface
for variable in ${DATA_VARIABLES.join(' ')}; do default $variable $interface; done
# The launchers of Open MPI 4 and 5 send little, and mpirun may run on the head.
default OMPI_MCA_oob_tcp_if_include ${OVERLAY_INTERFACE}
default PRTE_MCA_prte_if_include ${OVERLAY_INTERFACE}`
}

/** The part of the prolog that connects the workers of a multi-node job, which otherwise happens on their first packets. */
export const CONNECT_NODES = `nodes=\${SLURM_JOB_NODELIST:-$SLURM_NODELIST}
case $nodes in *[,[]*) timeout 20 muster-agent network --connect $(scontrol show hostnames "$nodes") ;; esac`
