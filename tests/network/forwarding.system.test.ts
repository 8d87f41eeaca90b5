import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { decodeAgentSettings } from '@muster/cloud-agent/config/agent-settings.ts'
import { createForwardingController } from '@muster/cloud-agent/forwarding/forwarding-controller.ts'
import { type InstanceRecord, newRecord } from '@muster/cloud-agent/lifecycle/instance-record.ts'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { createInstanceCache } from '@muster/clouds/cloud/instance-cache.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { PROJECT_ROOT } from '../program.ts'
import { createLab, type LabHost } from '../rig/lab.ts'
import { inNamespace } from '../rig/namespaces.ts'
import { until } from '../until.ts'

const FLOATING_IP = '10.77.1.200'
const network = { range: '198.18.0.0/15', port: 51_820, blocks: [] }
const definition = {
  services: [{ name: 'head', kind: 'singleton', access: 'public' } as const],
  clouds: [{ name: 'site' }],
}

/** Starts the ssh and mesh ports of a head. Each responds with the head's name and the port. */
async function serve(host: LabHost): Promise<void> {
  const script = `for (const port of [22, 4001]) net.createServer((s) => s.end('${host.name}:' + port + '\\n')).listen(port, () => console.log(port))`
  const program = host.start(process.execPath, ['-e', script])
  await until('the servers of a head', () => (program.stdout().includes('4001') ? true : undefined))
}

async function fetchLine(from: LabHost, address: string, port: number): Promise<string> {
  const { stdout } = await from.start('timeout', ['20', 'bash', '-c', `head -1 < /dev/tcp/${address}/${port}`]).ended
  return stdout.trim()
}

/** Starts WireGuard in user space, which works on any kernel. @returns a function that runs `wg set` on it */
async function startWireguard(host: LabHost, address: string, key: string): Promise<(args: string) => void> {
  // The control sockets of all namespaces share one folder.
  const name = `f${process.pid}${host.name}`
  host.start('wireguard-go', ['-f', name])
  await until('wireguard-go', () => inNamespace(host.namespace, `wg show ${name} 2>/dev/null || true`) || undefined)
  const script = `wg set ${name} listen-port ${network.port} private-key /dev/fd/3 3<<E\n${key}\nE\nip address add ${address}/15 dev ${name}; ip link set ${name} up`
  inNamespace(host.namespace, script)
  return (args) => void inNamespace(host.namespace, `wg set ${name} ${args}`)
}

test('ssh, the mesh and WireGuard reach a head through a gateway, also after a replacement and a reboot', {
  tags: ['root', 'ip', 'nft', 'conntrack', 'wg', 'wireguard-go'],
  timeout: 180_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-forwarding-'))
  const lab = createLab([{ name: 'site' }, { name: 'outside' }])
  const stop = new AbortController()
  let running: Promise<void> | undefined
  onTestFinished(async () => {
    stop.abort()
    await running
    await lab.remove()
    rmSync(folder, { recursive: true })
  })
  const [gateway, laptop] = [lab.addHost('site', 'gateway'), lab.addHost('outside', 'far')]
  const [oldHead, newHead] = [lab.addHost('site', 'old'), lab.addHost('site', 'new')]
  const floating = `table ip floating { chain c { type nat hook prerouting priority -100; ip daddr ${FLOATING_IP} dnat to ${gateway.address}; }; }`
  inNamespace(lab.gatewayOf('site'), 'nft -f -', floating)
  // As with port security, the gateway can send only from its own address.
  const security = `table ip security { chain c { type filter hook postrouting priority 200; oif eth0 ip saddr != ${gateway.address} drop; }; }`
  inNamespace(gateway.namespace, 'nft -f -', security)
  const [headKey, laptopKey] = [0, 1].map(() => inNamespace(laptop.namespace, 'wg genkey').trim())
  const publicKeyOf = (key = '') => inNamespace(laptop.namespace, 'wg pubkey', key).trim()
  for (const head of [oldHead, newHead]) {
    await serve(head)
    const set = await startWireguard(head, '198.18.0.1', headKey ?? '')
    set(`peer ${publicKeyOf(laptopKey)} allowed-ips 198.18.0.2`)
  }
  const setOnLaptop = await startWireguard(laptop, '198.18.0.2', laptopKey ?? '')

  const config = `state = ${folder}\nforward_address = ${FLOATING_IP}\nforward_status_file = ${folder}/run/applied.json\n`
  writeFileSync(join(folder, 'agent.conf'), config)
  const settings = decodeAgentSettings(config, 'agent.conf').forwarding ?? expect.unreachable()
  const records = new Map<string, InstanceRecord>()
  const launch = ({ address }: LabHost, generation: number) => {
    const slot = { service: 'head', cloud: 'site', slot: 0, generation }
    const pending = newRecord({ cluster: 'c', slot, specHash: '', size: { flavor: '', cpus: 1, memoryMiB: 1 } }, 0)
    const record: InstanceRecord = { ...pending, phase: 'joined', instance: address }
    records.set(record.name, record)
    return record
  }
  const cloud = { get: async (id: string) => ({ id, addresses: [id] }) } as unknown as Cloud
  const instanceCache = createInstanceCache(cloud, () => undefined)
  const forwarding = createForwardingController({
    ...{ clock: systemClock, log: silentLog, settings, stateFolder: folder, instanceCache },
    journal: { getEntry: () => undefined, setEntry: () => undefined },
    changeNotifier: { notify: () => undefined },
    records: () => records,
    deploymentOf: () => ({ name: 'lab', definition, network }),
  })
  const first = launch(oldHead, 1)
  await new Promise<void>((ready) => {
    running = forwarding.service.run({ signal: stop.signal, ready })
  })
  expect(forwarding.endpointOf(first)).toBeUndefined()
  expect(forwarding.whyNotForwarded(first)).toContain('muster-forward is not running')

  const startForwarder = () =>
    gateway.start(join(PROJECT_ROOT, 'bin/muster-cloud-agent'), ['forward', '--config', join(folder, 'agent.conf')])
  let forwarder = startForwarder()
  /** Checks all three ports as soon as the agent reports them. */
  const reach = async (record: InstanceRecord) => {
    const { address, port } = await until('the ports to be forwarded', () => {
      if (forwarder.child.exitCode !== null) throw new Error(forwarder.stderr())
      return forwarding.endpointOf(record)
    })
    // A new session, from the same source port as the previous one.
    setOnLaptop(`peer ${publicKeyOf(headKey)} remove`)
    setOnLaptop(`peer ${publicKeyOf(headKey)} allowed-ips 198.18.0.1 endpoint ${address}:${port}`)
    const [ssh, mesh] = [await fetchLine(laptop, address, port), await fetchLine(laptop, address, port + 1)]
    return { port, ssh, mesh, overlay: await fetchLine(laptop, '198.18.0.1', 22) }
  }
  const { port, ...responses } = await reach(first)
  expect(responses).toEqual({ ssh: 'old:22', mesh: 'old:4001', overlay: 'old:22' })

  await instanceCache.cloud.get(newHead.address, stop.signal)
  const second = launch(newHead, 2)
  const replaced = { port, ssh: 'new:22', mesh: 'new:4001', overlay: 'new:22' }
  expect(await reach(second)).toEqual(replaced)
  expect(forwarding.endpointOf(first)).toBeUndefined()

  expect(await forwarder.stop()).toMatchObject({ code: 0 })
  inNamespace(
    gateway.namespace,
    'nft delete table ip muster_forward; conntrack -F; echo 0 > /proc/sys/net/ipv4/ip_forward',
  )
  await until('the login to be withdrawn', () => forwarding.whyNotForwarded(second))
  forwarder = startForwarder()
  expect(await reach(second)).toEqual(replaced)
})
