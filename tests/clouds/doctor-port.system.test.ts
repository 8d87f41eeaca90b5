import { mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openTemporaryCluster } from '@muster/cloud-agent/commands/doctor/temporary-cluster.ts'
import { createLibp2pHost } from '@muster/mesh/transport/libp2p/create-host.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { signUp } from '../running/account.ts'
import { freePort } from '../running/free-port.ts'
import { until } from '../until.ts'
import { configureAgent } from './configured-agent.ts'
import { EC2_KEY, EC2_TYPE, startEc2Server } from './fakes/ec2-server.ts'

test('doctor names each setting that cannot work, with the next step', async () => {
  const server = await startEc2Server()
  onTestFinished(() => server.close())
  using agent = configureAgent((file) => ({
    driver: 'ec2',
    keys: { prices: 't3.smol 0.02', users: 'alice', vm_agent: 'off' },
    section: {
      region: 'eu-west-1',
      endpoint: server.url,
      credentials: file('keys', `aws_access_key_id = ${EC2_KEY.id}\naws_secret_access_key = ${EC2_KEY.secret}`),
      flavors: `${EC2_TYPE}, t3.larg`,
      subnet: 'subnet-9',
    },
  }))
  const { code, stdout } = await agent.run('doctor')
  expect(code).toBe(1)
  expect(stdout).toMatch(/problem settings +prices: t3.smol was not found\n +Use one of: t3.small/)
  expect(stdout).toMatch(/problem settings +flavors: t3.larg was not found/)
  expect(stdout).toMatch(/problem settings +subnet: subnet-9 was not found\n +Use one of: subnet-1/)
  expect(stdout).toMatch(/problem guests +This cloud accepts no guests.*\n.*guest_security_groups/)
}, 120_000)

test('doctor warns of each closed port that a public head needs', async () => {
  const server = await startEc2Server()
  onTestFinished(() => server.close())
  using agent = configureAgent((file) => ({
    driver: 'ec2',
    keys: { vm_agent: 'off' },
    section: {
      region: 'eu-west-1',
      endpoint: server.url,
      credentials: file('keys', `aws_access_key_id = ${EC2_KEY.id}\naws_secret_access_key = ${EC2_KEY.secret}`),
      flavors: EC2_TYPE,
      security_groups: 'sg-1, sg-3',
    },
  }))
  const { stdout } = await agent.run('doctor')
  expect(stdout).toMatch(
    /^warning settings +security_groups: no rule of sg-1, sg-3 allows UDP port 51820 \(WireGuard\) or TCP port 4001 \(cluster membership\) from public addresses\n +Add the inbound rules/m,
  )
  expect(stdout).not.toContain('problem settings')
}, 120_000)

test("a stranger's traffic does not count as a connection from the test machine", async () => {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'muster-doctor-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const seed = new Uint8Array(32).fill(1)
  const options = {
    listen: ['/ip4/127.0.0.1/tcp/0'],
    announce: [],
    isRelay: false,
    isMulticastEnabled: false,
    relays: [],
  }
  const host = await createLibp2pHost({ seed, options, clock: systemClock, random: systemRandom, log: silentLog })
  stack.defer(() => host.stop())
  const keys = { seed, identity: createIdentity(seed) }
  const cluster = stack.use(await openTemporaryCluster(host, keys, { flavor: 'f', image: 'i', folder }))
  const stranger = connect(Number(host.addresses()[0]?.split('/')[4]), '127.0.0.1').on('error', () => undefined)
  stack.defer(() => void stranger.destroy())
  stranger.write('\x13/multistream/1.0.0\n')
  await until('the traffic to arrive', () => (host.traffic().receivedBytes > 0 ? true : undefined))
  expect(cluster.progress()).toBe('silent')
}, 120_000)

test('doctor downloads the VM agent from the port, whether or not the agent is running', async () => {
  await using stack = new AsyncDisposableStack()
  const server = stack.adopt(await startEc2Server(), (started) => started.close())
  const coordinator = stack.adopt(await startCoordinatorHere(), (started) => started.stop())
  const { api } = await signUp(coordinator.url)
  const port = await freePort()
  // Any executable will do, since no machine runs it.
  const keys = { listen: `/ip4/127.0.0.1/tcp/${port}`, vm_agent: '/bin/sh' }
  const agent = stack.use(
    configureAgent((file) => ({
      driver: 'ec2',
      keys,
      section: {
        region: 'eu-west-1',
        endpoint: server.url,
        credentials: file('keys', `aws_access_key_id = ${EC2_KEY.id}\naws_secret_access_key = ${EC2_KEY.secret}`),
        flavors: EC2_TYPE,
      },
    })),
  )
  const token = agent.file('token', (await api.clouds.create({ name: 'east' })).token)
  expect(await agent.run('enroll', '--coordinator', coordinator.url, '--token-file', token)).toMatchObject({ code: 0 })
  const doctor = async () => (await agent.run('doctor')).stdout
  const served = new RegExp(`ok +vm-agent .*SHA-256 \\w{64}\\nok +port +http://127.0.0.1:${port} serves the VM agent`)
  expect(await doctor()).toMatch(served)

  const running = stack.adopt(agent.start(), async (started) => void (await started.stop()))
  await until('the port', () => (running.stderr() + running.stdout()).includes('listening for machines') || undefined, {
    timeoutMs: 60_000,
  })
  expect(await doctor()).toMatch(served)
  agent.change({ announce: `/ip4/127.0.0.1/tcp/${new URL(coordinator.url).port}, /ip4/127.0.0.1/tcp/1` })
  expect(await doctor()).toMatch(
    /problem port .* instead of the VM agent\n.*\nproblem port +cannot download .*ECONNREFUSED/,
  )
}, 180_000)
