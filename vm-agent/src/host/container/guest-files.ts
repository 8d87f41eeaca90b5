import { dirname } from 'node:path'
import { WORK_FOLDER } from '@muster/contexts/bootstrap/layout.ts'
import { PATHS } from '@muster/image-hooks/layout.ts'
import type { ProxyVariables } from '../../apply/packages/proxy.ts'
import { HOST_ADDRESS_FILE } from '../../machine/network-facts.ts'

/** Where a container sees the folder that its host writes. It is read-only there. */
export const SHARED_FOLDER = dirname(HOST_ADDRESS_FILE)
/** Runs at every boot of a container. */
export const BOOT_SCRIPT = `${SHARED_FOLDER}/boot.sh`
/** Where a container has the files of the host's GPU driver. */
export const GPU_FOLDER = '/run/muster-gpu'
/** Where a worker has its host's agent. If the cluster runs the same one, that saves a download of over 100 MB. */
export const HOST_AGENT_FILE = '/run/muster-host-agent'
/** The container's network. RFC 7335 reserves it for translation within a host, so no LAN has these addresses. */
export const NETWORK = { gateway: '192.0.0.1', address: '192.0.0.2', prefixLength: 29 } as const

/** What a container takes over from its host at each boot. */
export interface GuestSettings {
  readonly cpus: readonly number[]
  readonly proxy: ProxyVariables
  /** The text of the host's resolv.conf. */
  readonly resolver: string
}

/**
 * Renders the files of `SHARED_FOLDER`, by name. Only root can read them.
 *
 * Slurm and the C library count the CPUs that are online, whatever the cgroup allows, so that list is replaced. slurmd
 * also gets a flat topology: if cores have unequal numbers of threads, it maps several of its CPUs to one, and it omits
 * Intel's efficiency cores (xcpuinfo.c in Slurm 24.11).
 */
export function renderGuestFiles({ cpus, proxy, resolver }: GuestSettings): Readonly<Record<string, string>> {
  const lines = (texts: readonly string[]) => texts.map((text) => `${text}\n`).join('')
  const variables = Object.entries(proxy).filter(([, value]) => !/["\n]/.test(value))
  const aptProxies = variables.filter(([name]) => name !== 'no_proxy')
  return {
    cpus: `${cpus.join(',')}\n`,
    'slurmd.conf': lines(['[Service]', `EnvironmentFile=${SHARED_FOLDER}/slurmd.env`]),
    'slurmd.env': `HWLOC_SYNTHETIC="package:1 core:${cpus.length} pu:1"\n`,
    'resolv.conf': lines([`nameserver ${NETWORK.gateway}`, ...(resolver.match(/^search .*/gm) ?? [])]),
    'apt.conf': lines(aptProxies.map(([name, value]) => `Acquire::${name.replace('_proxy', '')}::Proxy "${value}";`)),
    // Every job can read the environment, so a proxy with a password is for apt alone.
    environment: lines(
      variables.filter(([, value]) => !value.includes('@')).map(([name, value]) => `${name}="${value}"`),
    ),
    'boot.sh': `cd ${SHARED_FOLDER}
install -m 644 cpus /run/muster-cpus
mount --bind /run/muster-cpus /sys/devices/system/cpu/online
install -D -m 644 slurmd.conf /etc/systemd/system/slurmd.service.d/topology.conf
install -m 644 resolv.conf /etc/resolv.conf
rm -f /etc/apt/apt.conf.d/00host-proxy
[ ! -s apt.conf ] || install -m 600 apt.conf /etc/apt/apt.conf.d/00host-proxy
[ -s /etc/environment ] || install -m 644 environment /etc/environment
if [ -d ${GPU_FOLDER} ]; then
  echo ${GPU_FOLDER} >/etc/ld.so.conf.d/muster-gpu.conf
  ldconfig
  ln -sf ${GPU_FOLDER}/nvidia-smi /usr/local/bin/
fi
# With BBR, a download from a container stalls for minutes in pasta 0.0~git20250503.
congestion=/proc/sys/net/ipv4/tcp_congestion_control
! grep -qx bbr $congestion || echo reno >$congestion
# The bootstrap takes it for a finished download, and verifies it.
if [ -f ${HOST_AGENT_FILE} ] && [ ! -e ${PATHS.agent} ]; then
  install -d -m 700 ${WORK_FOLDER}
  cp ${HOST_AGENT_FILE} "${WORK_FOLDER}/$(openssl dgst -sha256 -r ${HOST_AGENT_FILE} | cut -d ' ' -f 1)"
fi
ssh-keygen -A >/dev/null
cd /
exec sh ${SHARED_FOLDER}/user-data
`,
  }
}
