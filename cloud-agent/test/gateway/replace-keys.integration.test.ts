// @module-tag namespaces
import { spawnSync } from 'node:child_process'
import { dirname } from 'node:path'
import { GATEWAY_STATE_FOLDER, type GatewaySetup } from '@muster/clouds/cloud/gateway-setup.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { decodeHostKey, hostKeyOf } from '@muster/contexts/cluster/host-key.ts'
import { findSuccessor } from '@muster/protocol/orders/succession.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { expect, test } from 'vitest'
import { INSTALLED_SETUP, ON_VOLUME, WORKING_SETUP } from '../../src/gateway/layout.ts'
import { AUTHORIZED_KEYS } from '../../src/gateway/ssh-keys.ts'

const source = (name: string) => JSON.stringify(import.meta.resolve(`../../src/gateway/${name}.ts`))

/**
 * Runs a module as root's ssh connection to a gateway, which has its own processes and files. `systemctl` and `runuser`
 * only log their arguments, and `runuser` fails while /etc/broken exists.
 *
 * @returns what the module has passed to `report`
 */
function runOnGateway(files: Readonly<Record<string, string>>, body: string): readonly unknown[] {
  const tool = '#!/bin/sh\necho "$*" >>/etc/calls\n[ "$1" != -u ] || [ ! -e /etc/broken ]'
  const script = `
    import { execFileSync, spawn } from 'node:child_process'
    import { once } from 'node:events'
    import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
    import { dirname } from 'node:path'
    import { lockOut, replaceKeys } from ${source('replace-keys')}
    import { withDatabaseSnapshot } from ${source('state-backup')}
    const report = (value) => console.log(JSON.stringify(value))
    const read = (path) => (existsSync(path) ? readFileSync(path, 'utf8') : null)
    const outcomeOf = (promise) => promise.then(() => 'done', ({ message }) => message)
    for (const folder of ['/root', '/etc', '/usr/local/sbin', '${dirname(GATEWAY_STATE_FOLDER)}'])
      execFileSync('mount', ['-t', 'tmpfs', 'none', folder])
    for (const [path, text] of Object.entries(${JSON.stringify({
      '/etc/passwd': 'root:x:0:0::/root:/bin/sh\n',
      '/usr/local/sbin/systemctl': tool,
      '/usr/local/sbin/runuser': tool,
      ...files,
    })})) {
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, text, { mode: 0o755 })
    }
    ${body}`
  const connection = `(exec -a 'sshd: root@notty' sh -c '"$@"; exit' sh "$@"); exit`
  const node = [process.execPath, '--input-type=module', '--eval', script]
  const argv = ['--pid', '--fork', '--kill-child', '--mount-proc', 'bash', '-c', connection, 'bash', ...node]
  const { stdout, stderr, status } = spawnSync('unshare', argv, { encoding: 'utf8' })
  expect(status, stderr).toBe(0)
  return stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}

test("a lockout leaves root only the named keys and the caller's connection, and never no key", {
  tags: ['ps'],
}, () => {
  const [own, thief] = ['A', 'B'].map((letter) => `ssh-ed25519 ${letter.repeat(68)}`) as [string, string]
  const files = {
    [AUTHORIZED_KEYS]: `${own}\n${thief}\n`,
    [`${AUTHORIZED_KEYS}2`]: `${thief}\n`,
    [ON_VOLUME.authorizedKeys]: `${thief}\n`,
  }
  const signals = {
    'sshd: root@pts/0': 'SIGKILL',
    'sshd-session: root@notty': 'SIGKILL',
    'sshd: root [priv]': 'SIGKILL',
    'sshd: root': 'SIGKILL',
    'sshd: /usr/sbin/sshd -D [listener]': 'SIGTERM',
    'sshd: muster [priv]': 'SIGTERM',
  }
  const [refusal, afterRefusal, keys, ends] = runOnGateway(
    files,
    `const readKeys = () => ${JSON.stringify(Object.keys(files))}.map(read)
    const others = ${JSON.stringify(Object.keys(signals))}.map((argv0) => spawn('cat', { argv0 }))
    const exits = others.map((other) => once(other, 'exit'))
    report(await outcomeOf(lockOut(['SHA256:unknown'])))
    report(readKeys())
    await lockOut([${JSON.stringify(keyFingerprint(own))}])
    report(readKeys())
    for (const other of others) other.kill('SIGTERM')
    report((await Promise.all(exits)).map(([, signal]) => signal))`,
  )
  expect([refusal, afterRefusal]).toEqual([expect.stringContaining('all ssh keys'), Object.values(files)])
  expect(keys).toEqual([`${own}\n`, null, `${own}\n`])
  expect(ends).toEqual(Object.values(signals))
})

test('each removal replaces all keys once, and the same request completes an interrupted one', () => {
  const setup: GatewaySetup = {
    gateway: 'gw0123456789',
    programs: { 'muster-cloud-agent': 'a'.repeat(64), 'muster-coordinator': 'c'.repeat(64) },
    addresses: { public: '192.0.2.1', private: '10.0.0.1' },
    ports: {
      ssh: 22,
      coordinator: 8443,
      mesh: 4001,
      agent: 4002,
      own: 4003,
      forwarded: { first: 20_000, last: 20_099 },
    },
    forwardsPorts: true,
    isOpen: true,
    hasOwnCloud: true,
    driver: 'openstack',
    driverSettings: {},
  }
  const stolen = hostKeyOf(new Secret('1'.repeat(64)))
  const steps = runOnGateway(
    {
      [WORKING_SETUP]: JSON.stringify(setup),
      [INSTALLED_SETUP]: JSON.stringify(setup),
      [ON_VOLUME.hostKey]: stolen.privateKey.reveal(),
      [`${ON_VOLUME.hostKey}.pub`]: stolen.publicKey,
      [ON_VOLUME.removal]: 'an earlier removal',
      '/etc/broken': '',
    },
    `const attempt = async () => {
      writeFileSync('/etc/calls', '')
      let response
      const outcome = await outcomeOf(replaceKeys('laptop').then((result) => (response = result)))
      const calls = read('/etc/calls').split('\\n').filter((line) => /^stop|replace-keys/.test(line))
      report({ outcome, calls, response, privateKey: read('${ON_VOLUME.hostKey}') })
    }
    await attempt()
    rmSync('/etc/broken')
    await attempt()
    await attempt()
    writeFileSync('${INSTALLED_SETUP}', read('${WORKING_SETUP}'))
    await attempt()
    const { programs, ...rest } = JSON.parse(read('${WORKING_SETUP}'))
    writeFileSync('${WORKING_SETUP}', JSON.stringify({ ...rest, programs: { ...programs, 'muster-coordinator': undefined } }))
    rmSync('${ON_VOLUME.removal}')
    await attempt()`,
  ) as readonly { privateKey: string; response?: { status: { hostKey: string }; successions: string } }[]

  // The installation that follows the replacement fails here, because the state volume is not a mount.
  const installation = 'The state volume is not mounted'
  const calls = [
    'stop muster-coordinator muster-cloud-agent muster-own-agent',
    expect.stringContaining('muster-cloud-agent gateway replace-keys'),
    expect.stringMatching(/^-u muster-own-agent .* replace-keys --config \S+own-agent.conf$/),
    expect.stringContaining('muster-coordinator replace-keys'),
  ]
  const { privateKey } = steps[1] ?? {}
  expect(steps).toMatchObject([
    { outcome: expect.stringContaining('failed'), calls: calls.slice(0, 2) },
    { outcome: installation, calls },
    { outcome: installation, calls: [], privateKey },
    { outcome: 'done', calls: [], privateKey, response: { status: { isCredentialExpiring: true } } },
    // A gateway without a coordinator.
    { outcome: installation, calls: ['stop muster-cloud-agent muster-own-agent', ...calls.slice(1, 3)] },
  ])
  const { status, successions = '' } = steps[3]?.response ?? {}
  expect(privateKey).not.toBe(stolen.privateKey.reveal())
  expect(status?.hostKey).not.toBe(stolen.publicKey)
  expect(findSuccessor(successions, decodeHostKey(stolen.publicKey))).toBe(decodeHostKey(status?.hostKey ?? ''))
})

test('a failed upgrade gives the coordinator the database from before the first attempt', () => {
  const [database, snapshot] = ['muster.sqlite', 'before-upgrade'].map((name) => `${ON_VOLUME.coordinator}/${name}`)
  const results = runOnGateway(
    {
      '/usr/local/sbin/runuser': `#!/bin/sh\ncp ${database} ${snapshot}`,
      [INSTALLED_SETUP]: '{}',
      [`${database}`]: 'current',
      [`${snapshot}`]: 'left over from an earlier upgrade',
    },
    `const migrate = async () => {
      rmSync('${INSTALLED_SETUP}', { force: true })
      for (const end of ['', '-wal']) writeFileSync('${database}' + end, 'migrated')
    }
    const fail = async () => {
      report(await outcomeOf(withDatabaseSnapshot(() => migrate().then(() => Promise.reject(new Error('broken'))))))
      report(['', '-wal'].map((end) => read('${database}' + end)))
    }
    await fail()
    // An attempt that was killed before it could finish.
    await withDatabaseSnapshot(migrate)
    await fail()
    // A coordinator that cannot make a snapshot.
    writeFileSync('/usr/local/sbin/runuser', '#!/bin/sh\\nexit 1')
    await fail()
    report(read('/etc/calls'))`,
  )
  const restored = ['broken', ['current', null]]
  expect(results).toEqual([
    ...restored,
    ...restored,
    'broken',
    ['migrated', 'migrated'],
    'stop muster-coordinator\n'.repeat(2),
  ])
})
