import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { createMeshRig, PATIENCE } from '../rig/mesh-rig.ts'
import { until } from '../until.ts'
import { startStockMachine } from './stock-machine.ts'

test('stock machines that are joined by hand install WireGuard, and their owner sees their path', {
  tags: ['nspawn-machines'],
  timeout: 1_200_000,
}, async () => {
  await using head = await startStockMachine({ packages: ['wireguard-tools', 'wireguard-go'] })
  const services = [
    { name: 'head', kind: 'singleton' },
    { name: 'worker', kind: 'scalable' },
  ] as const
  const definition = { network: 'wireguard' as const, services: [...services], clouds: [{ name: 'site' }] }
  const [worker, rig] = await Promise.all([head.addMachine('worker'), createMeshRig({ host: head.laptop, definition })])
  onTestFinished(rig.remove)
  // A hub turns on forwarding in its own network namespace, whose settings systemd-nspawn makes read-only.
  await head.must('mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net')
  for (const [service, machine] of Object.entries({ head, worker })) {
    expect((await machine.run('command -v wg')).code).not.toBe(0)
    const { section } = await rig.authorize(service, 'site')
    const write = 'mkdir -p /etc/muster && umask 077 && cat > /etc/muster/join.conf'
    expect(await machine.run(write, { stdin: section })).toMatchObject({ code: 0 })
    await machine.must('systemd-run --unit=muster-agent /usr/local/bin/muster-agent run --console none')
  }

  const { api } = rig.coordinator.person
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  using cli = createCommandLine(rig.coordinator.url)
  const shown = async () => {
    const { stdout } = await cli.run(['status', 'rig', '--network'], { env: { MUSTER_TOKEN: token } })
    return /^within site +direct, private address +[\d.]+ ms +1280 bytes$/m.test(stdout) ? stdout : undefined
  }
  expect(await until('the path', shown, { ...PATIENCE, everyMs: 2_000 })).toContain('WireGuard runs on 2 machines')
  expect(await worker.must("bash -c 'head -n 1 < /dev/tcp/head-0/22'")).toMatch(/^SSH-2\.0-/)
})
