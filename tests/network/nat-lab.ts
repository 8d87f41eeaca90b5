import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type RunningProgram, startProgram } from '../program.ts'
import { inNamespace, ip, sweepNamespaces } from '../rig/namespaces.ts'
import type { RigHost } from '../rig/rig-host.ts'

/** A machine of the lab: a network namespace with a /run of its own, where wireguard-go keeps its socket. */
export interface NatHost extends RigHost {
  readonly namespace: string
  /** Added to the environment of the programs that start from now on. */
  env: Readonly<Record<string, string>>
  /** Runs a shell script. */
  run(script: string): Promise<{ readonly isOk: boolean; readonly output: string }>
  /** Kills all its processes, which also removes a wireguard-go interface. */
  powerOff(): void
}

/** Clouds behind NAT that all use 10.0.0.0/24, and an internet between them. */
export interface NatLab {
  /** Adds a host with a public address on its interface. */
  addPublicHost(name: string, address: string): NatHost
  /** @param floating - a public address that the cloud's router translates for this host */
  addHost(cloud: string, name: string, address: string, floating?: string): NatHost
  /** Drops the packets that match an nftables expression when they enter or leave a cloud. Undefined drops none. */
  drop(cloud: string, match: string | undefined): void
  /** Makes a cloud's router forget its NAT mappings. */
  flushMappings(cloud: string): void
  /** Bytes that have left a cloud so far. */
  sentBytes(cloud: string): number
  remove(): Promise<void>
}

/** Creates a lab. NAT picks random ports, so that nothing gets in unless it was invited. Needs root. */
export function createNatLab(clouds: readonly string[]): NatLab {
  sweepNamespaces()
  const folder = mkdtempSync(join(tmpdir(), 'muster-nat-'))
  const namespaces: string[] = []
  const programs: RunningProgram[] = []
  const addNamespace = (name: string) => {
    const namespace = `muster-${process.pid}-100-${name}`
    ip([`netns add ${namespace}`])
    ip(['link set lo up'], namespace)
    namespaces.push(namespace)
    return namespace
  }
  const plug = (namespace: string, name: string, address: string, bridge: string) => {
    const port = `port${namespaces.indexOf(namespace)}`
    ip([`link add ${name} netns ${namespace} type veth peer name ${port} netns ${bridge}`])
    ip([`link set ${port} master lan up`], bridge)
    ip([`address add ${address}/24 dev ${name}`, `link set ${name} up`], namespace)
  }
  const addBridge = (name: string) => {
    const namespace = addNamespace(name)
    ip(['link add lan type bridge mcast_snooping 0', 'link set lan up'], namespace)
    return namespace
  }
  const internet = addBridge('internet')
  const routers = new Map(
    clouds.map((cloud, index) => {
      const [router, address] = [addBridge(`router-${cloud}`), `203.0.113.${index + 1}`]
      plug(router, 'wan', address, internet)
      ip(['address add 10.0.0.1/24 dev lan'], router)
      inNamespace(router, 'echo 1 > /proc/sys/net/ipv4/ip_forward; nft -f -', routerRules(address))
      return [cloud, router]
    }),
  )
  const routerOf = (cloud: string) => routers.get(cloud) ?? ''

  const hostOf = (namespace: string, identity: Pick<RigHost, 'name' | 'cloud' | 'address'>): NatHost => {
    const run = join(folder, identity.name)
    mkdirSync(run)
    const enter = ['netns', 'exec', namespace, 'sh', '-c', 'mount -n --bind "$0" /run && exec "$@"', run]
    const host: NatHost = {
      ...identity,
      namespace,
      env: {},
      start(program, args, options) {
        const env = Object.entries(host.env).map(([name, value]) => `${name}=${value}`)
        const running = startProgram('ip', [...enter, 'env', ...env, program, ...args], options)
        programs.push(running)
        return running
      },
      async run(script) {
        const { code, stdout, stderr } = await startProgram('ip', [...enter, 'sh', '-ec', script]).ended
        return { isOk: code === 0, output: `${stdout}${stderr}`.trim() }
      },
      powerOff: () => killAllIn(namespace),
    }
    return host
  }

  return {
    addPublicHost(name, address) {
      const namespace = addNamespace(name)
      plug(namespace, 'eth0', address, internet)
      return hostOf(namespace, { name, cloud: '', address })
    },
    addHost(cloud, name, address, floating) {
      const [namespace, router] = [addNamespace(name), routerOf(cloud)]
      plug(namespace, 'eth0', address, router)
      ip(['route add default via 10.0.0.1'], namespace)
      if (floating !== undefined) {
        ip([`address add ${floating}/24 dev wan`], router)
        const rules = [
          `add rule ip lab inbound ip daddr ${floating} dnat to ${address}`,
          `insert rule ip lab outbound oifname wan ip saddr ${address} snat to ${floating}`,
        ]
        inNamespace(router, 'nft -f -', rules.join('\n'))
      }
      return hostOf(namespace, { name, cloud, address })
    },
    drop(cloud, match) {
      const directions = match === undefined ? [] : ['iifname', 'oifname']
      const rules = directions.map((direction) => `add rule ip lab faults ${direction} wan ${match} drop`)
      inNamespace(routerOf(cloud), 'nft -f -', ['flush chain ip lab faults', ...rules].join('\n'))
    },
    flushMappings: (cloud) => void inNamespace(routerOf(cloud), 'conntrack -F'),
    sentBytes: (cloud) => Number(inNamespace(routerOf(cloud), 'cat /sys/class/net/wan/statistics/tx_bytes')),
    async remove() {
      for (const namespace of namespaces) killAllIn(namespace)
      await Promise.all(programs.map(({ ended }) => ended))
      ip(namespaces.map((namespace) => `netns del ${namespace}`))
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

function routerRules(address: string): string {
  return `table ip lab {
    chain inbound { type nat hook prerouting priority -100; }
    chain outbound { type nat hook postrouting priority 100; oifname wan snat to ${address} fully-random; }
    chain own { type filter hook input priority 0; iifname wan drop; }
    chain faults { type filter hook forward priority 0; }
  }\n`
}

function killAllIn(namespace: string): void {
  const pids = spawnSync('ip', ['netns', 'pids', namespace], { encoding: 'utf8' }).stdout.match(/\d+/g) ?? []
  // Some may have ended since.
  if (pids.length > 0) spawnSync('sh', ['-c', 'kill -KILL "$@"', 'sh', ...pids])
}
