import { join, relative } from 'node:path'
import { openConnection, reconnecting } from '@muster/jobs/cluster/connection.ts'
import { sshFilesOf } from '@muster/runtime/workstation/ssh-config.ts'
import { expect, test } from 'vitest'
import { reportDetached } from '../../src/commands/jobs/run.ts'
import { createLaptop } from '../laptop.ts'

const DENIED = 'muster-ssh@gateway: Permission denied (publickey).'
const DOWN = 'ssh: connect to host gateway port 22: Connection refused'
const SSH = `#!/bin/sh
read -r error <"$0.error" || exit 0
printf '%s\\n' "$error" 'Connection closed by UNKNOWN port 65535' >&2
exit 255`

test.each([
  ['a removed user gives up', DENIED, 'does not accept your key', 'job 23 is unknown'],
  ['a rebuilt gateway gets time to load its keys', DOWN, 'reconnected', 'Job 23 was not canceled'],
])('%s', async (_, first, outcome, farewell) => {
  const { root, write, printed, deps: plain } = createLaptop()
  const { hosts } = sshFilesOf(join(root, '.ssh', 'config'), 'lab')
  write({ 'bin/ssh': SSH, 'bin/ssh.error': '', [relative(root, hosts)]: 'Match user muster-ssh' }, 0o755)
  const deps = { ...plain, environment: { ...plain.environment, childEnv: { PATH: join(root, 'bin') } } }
  await using connection = await openConnection(deps, 'lab')
  await connection.execute('true', {})
  const errors = [first, ...Array.from({ length: 10 }, () => DENIED)].map((line) => `${line}\n`)
  const result = reconnecting({ ...deps, clock: { ...deps.clock, sleep: async () => {} } }, 'lab', () => {
    write({ 'bin/ssh.error': errors.shift() ?? '' })
    return connection.execute('true', {})
  })
  expect(await result.then(() => 'reconnected', String)).toContain(outcome)
  await reportDetached(deps, connection, '23')
  expect(printed()).toContain(farewell)
})
