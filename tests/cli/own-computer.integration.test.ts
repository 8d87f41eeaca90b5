import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join, resolve } from 'node:path'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import type { ReleaseList } from '@muster/protocol/wire/releases/releases.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { signUp } from '../running/account.ts'
import { type CommandLine, createCommandLine } from './harness/command-line.ts'
import { type CoordinatorHere, startCoordinatorHere } from './harness/in-process-coordinator.ts'

const SERVED: ReleaseList = {
  items: [
    {
      ...{ version: '1.0.0+abcdef0', commit: 'abcdef0', publishedAt: '2026-11-22T12:00:00Z', channel: 'stable' },
      files: (['x64', 'arm64'] as const).map((arch) => ({
        ...{ name: 'muster-agent', os: 'linux', arch, bytes: 9, sha256: '0'.repeat(64) },
      })),
      releaseKeys: ['A'.repeat(43)],
    },
  ],
  broken: [],
}

/** Stub programs for a computer on which a machine boots instantly and shows an unknown PIN. */
const PROGRAMS = {
  'qemu-img': `[ "$1" = info ] && echo '{ "format": "qcow2", "virtual-size": 1024 }'; exit 0`,
  'ssh-keygen': 'while [ $# -gt 1 ]; do shift; done; echo "ssh-ed25519 AAAA" > "$1.pub"',
  'qemu-system-x86_64': `echo "$@" > "$HOME/arguments"
for word; do case $word in *logfile=*) log=\${word#*logfile=}; echo "PIN BCDF-GHJK" > "\${log%%,*}" ;; esac; done`,
}

let coordinator: CoordinatorHere
let cli: CommandLine
let env: Record<string, string>
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  cli = createCommandLine(coordinator.url)
  const programs = join(cli.folder, 'bin')
  mkdirSync(programs)
  for (const [name, script] of Object.entries(PROGRAMS)) {
    writeFileSync(join(programs, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  }
  const { api } = await signUp(coordinator.url, 'alice')
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const PATH = `${programs}:/usr/bin:/bin`
  env = { MUSTER_TOKEN: token, HOME: cli.folder, XDG_STATE_HOME: join(cli.folder, 'state'), PATH }
})
afterAll(async () => {
  cli[Symbol.dispose]()
  await coordinator.stop()
})

const fetchReleased: typeof fetch = async (url, init) =>
  String(url).endsWith('/releases') ? Response.json(SERVED) : await fetch(url, init)

test('a machine that cannot be paired leaves nothing on this computer', async () => {
  await cli.run(['context', 'save', '-', '--name', 'desk'], { env, stdin: '[cernvm]\norganisations=ALICE\n' })
  const image = cli.file('image.qcow2', 'an image')
  // Left behind by a command that was killed right after it started.
  mkdirSync(join(cli.folder, 'state/muster/vms/.desk'), { recursive: true })
  const ended = await cli.run(['vm', 'run', 'desk', '--image', image, '--kernel', 'vmlinuz'], {
    ...{ env, fetch: fetchReleased },
  })
  expect(ended.code).not.toBe(0)
  expect(ended.stderr).toContain('PIN')
  expect(readdirSync(join(cli.folder, 'state/muster/vms'))).toEqual([])
  const started = readFileSync(join(cli.folder, 'arguments'), 'utf8')
  expect(started).toContain(`-kernel ${resolve('vmlinuz')} `)
  expect(started).toContain('hostfwd=tcp:127.0.0.1:')
})

test('a machine that is shutting down is listed without delay', async () => {
  const folder = join(cli.folder, 'state/muster/vms/busy')
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const record = { version: 1, name: 'busy', context: 'desk', cpus: 1, memoryMiB: 512, isEmulated: true }
  writeFileSync(join(folder, 'vm.json'), JSON.stringify(record), { mode: 0o600 })
  const listed = async () => JSON.parse((await cli.run(['vm', 'list', '--json'], { env })).stdout).vms
  expect(await listed()).toMatchObject([{ name: 'busy', isOn: false }])
  const second = await cli.run(['vm', 'run', 'desk', '--name', 'busy', '--image', cli.file('other.qcow2', '')], {
    ...{ env, fetch: fetchReleased },
  })
  expect(second.stderr).toContain('A VM named "busy" already exists')
  // QEMU's monitor does not accept a second client until the first is done.
  const monitor = createServer().listen(join(folder, 'monitor'))
  await once(monitor, 'listening')
  expect(await listed()).toMatchObject([{ name: 'busy', isOn: true }])
  monitor.close()
})
