import { BLOCK_PORTS } from '@muster/clouds/cloud/port-blocks.ts'
import { BUILD_PACKAGES } from '@muster/contexts/plugins/slurm/build-tools.ts'
import { CONTROL_GATEWAY } from '../../clouds/lxd/networks.ts'
import { inNamespace } from '../../rig/namespaces.ts'
import type { RigDefinition } from '../../scenario/scenario.ts'
import { useJumpHost } from '../jump-host.ts'
import { startSite } from '../site.ts'
import { CLUSTER_RIG, type ClusterRig, equipSite } from './cluster-rig.ts'

/** The ssh ports of the two clouds' gateways. The jump host passes no others. */
export const [NEAR_PORT, FAR_PORT] = [22_000, 23_000]

/** What a site's image comes with. Its `commands` are installed, so that the steps work with either firewall. */
const FIREWALLS = {
  ufw: {
    installed: ['ufw', 'fail2ban', 'python3-systemd'],
    atFirstBoot: 'ufw limit 22/tcp; ufw --force enable',
    commands: {
      'firewall-status': 'ufw status | grep LIMIT && fail2ban-client get sshd ignoreip | grep -F 0.0.0.0',
      'firewall-trust': 'ufw allow from $1',
    },
  },
  firewalld: {
    installed: ['docker.io', 'firewalld'],
    atFirstBoot: 'sysctl net.ipv4.ip_forward=0',
    commands: {
      'firewall-status': 'firewall-cmd --state && systemctl is-active docker',
    },
  },
}

/** A site that passes only ssh, through a jump host, and whose image comes with a firewall. */
export function defineStrictRig(firewall: keyof typeof FIREWALLS): RigDefinition<ClusterRig> {
  const { installed, atFirstBoot, commands } = FIREWALLS[firewall]
  const installs = Object.entries(commands).map(
    ([name, text]) => `printf '#!/bin/sh\\n${text}' | install /dev/stdin /usr/bin/${name}`,
  )
  const script = [atFirstBoot, ...installs].join('; ')
  const vendorData = `#cloud-config\n${JSON.stringify({ bootcmd: [['cloud-init-per', 'once', 'site', 'sh', '-c', script]] })}`
  return {
    ...CLUSTER_RIG,
    async start(stack) {
      const site = stack.use(await startSite(BUILD_PACKAGES.apt, installed))
      for (const { name } of site.clouds)
        await site.lxc(['profile', 'set', '--project', name, 'default', `cloud-init.vendor-data=${vendorData}`])
      const rig = await equipSite(stack, site)
      await useJumpHost(stack, site, rig.laptop, [NEAR_PORT, FAR_PORT])
      return rig
    },
  }
}

/** Lists the ports of the first gateway's block that accept connections. */
export function listOpenPorts({ site }: ClusterRig): readonly number[] {
  const probe = `timeout 1 bash -c ": </dev/tcp/${CONTROL_GATEWAY}/$port" 2>/dev/null && echo $port`
  const script = `for port in $(seq ${NEAR_PORT} ${NEAR_PORT + BLOCK_PORTS - 1}); do ${probe} & done; wait`
  return inNamespace(site.control.namespace, script).trim().split('\n').map(Number)
}
