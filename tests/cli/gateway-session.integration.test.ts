// @module-tag slow
// @module-tag ssh

import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { SQLITE_FILE } from '@muster/coordinator/store/store.ts'
import { saveGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import type { Computer } from '@muster/gateway/deps.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { expect, onTestFinished, test } from 'vitest'
import { PROJECT_ROOT } from '../program.ts'
import { signUp } from '../running/account.ts'
import { openClientOf } from '../running/own.ts'
import { until } from '../until.ts'
import { createCommandLine } from './harness/command-line.ts'
import type { HereOptions } from './harness/in-process-cli.ts'
import { startCoordinatorHere } from './harness/in-process-coordinator.ts'

/* The owner of a gateway has no password. Her sessions are approved there, over ssh. */

/** Stands in for `ssh` to a gateway that approves sign-ins as a real one does. With `ssh.denied`, the login fails. */
const fakeSsh = (dataFolder: string) => `#!/bin/sh
[ ! -e "$0.denied" ] || { echo 'Permission denied (publickey).' >&2; exit 255; }
case "$*" in
  *'echo; cat') echo; exec cat ;;
  *'gateway serve') read -r method request
    [ "$method" = approve ] || exit 1
    field() { echo "$request" | sed -E "s/.*\\"$1\\":\\"([^\\"]*).*/\\1/"; }
    '${PROJECT_ROOT}/bin/muster-coordinator' user approve "$(field login)" "$(field userCode)" --data '${dataFolder}' >&2 &&
      echo '{}' ;;
esac
`

/** Stands in for a browser, and records its arguments. */
const FAKE_BROWSER = '#!/bin/sh\necho "$@" >"$0.new"; mv "$0.new" "$0.arguments"\n'

/** An owner without a password, and her linked computer, which knows the gateway of her coordinator. */
async function startOwner() {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const coordinator = stack.adopt(await startCoordinatorHere(), (started) => started.stop())
  const { api } = await signUp(coordinator.url, 'ada')
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  {
    using database = new DatabaseSync(join(coordinator.folder, SQLITE_FILE), { timeout: 10_000 })
    database.exec("delete from identities where issuer = 'password'")
  }
  const cli = stack.use(createCommandLine(coordinator.url))
  writeFileSync(join(cli.folder, 'ssh'), fakeSsh(coordinator.folder), { mode: 0o755 })
  writeFileSync(join(cli.folder, 'browser'), FAKE_BROWSER, { mode: 0o755 })
  const env = { MUSTER_TOKEN: token, PATH: `${cli.folder}:${process.env['PATH']}`, BROWSER: 'browser' }
  const muster = (args: string, options?: HereOptions) => cli.run(args.split(' '), { ...options, env })
  await muster('device link')
  await saveGatewayRecord({ environment: { configFolder: join(cli.folder, 'config/muster') } } as Computer, {
    id: 'gw0123456789',
    server: coordinator.url,
    hasCoordinator: true,
    cloudName: 'site',
    // An unfinished gateway is not backed up.
    phase: 'enrolling',
    hostKeys: [],
    addresses: { public: '192.0.2.1', private: '192.0.2.1' },
  })
  return { stack, api, cli, muster }
}

test('a token alone gets no session: the gateway must accept the ssh key too', async () => {
  const { cli, muster } = await startOwner()
  const create = (name: string) => muster(`token create ${name} --scope account:read`)
  expect(await create('ci')).toMatchObject({ code: 0, stdout: expect.stringContaining('mst_') })

  cli.file('ssh.denied', '')
  expect(await create('other')).toMatchObject({ stdout: '', stderr: expect.stringContaining('Permission denied') })
})

test('"muster open" links only the first browser that has the code, which is in no argument list', async () => {
  const { stack, api, cli, muster } = await startOwner()
  const interrupted = new AbortController()
  const ended = muster('open', { signal: interrupted.signal })
  const stop = () => {
    interrupted.abort()
    return ended
  }
  stack.defer(async () => void (await stop()))

  const recorded = join(cli.folder, 'browser.arguments')
  const argument = await until('the browser', () => (existsSync(recorded) ? readFileSync(recorded, 'utf8') : undefined))
  expect(argument).toMatch(/^file:\S+\.html\n$/)
  const page = new URL(argument)
  expect(statSync(page).mode & 0o777).toBe(0o600)
  const link = new URLSearchParams(/#(code=[^"]+)/.exec(readFileSync(page, 'utf8'))?.[1])
  const code = link.get('code') ?? ''
  const present = async (name: string, query: Readonly<Record<string, string>>) => {
    const client = (await openClientOf(api, name)).link()
    const url = `http://127.0.0.1:${link.get('port')}/?${new URLSearchParams({ ...query, client })}`
    return (await fetch(url, { redirect: 'manual', headers: { connection: 'close' } })).status
  }

  expect([await present('without a code', {}), await present('with a guess', { code: 'guess' })]).toEqual([403, 403])
  expect(await present('her browser', { code })).toBe(303)
  await expect(present('second browser', { code })).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } })
  const { clients } = JSON.parse((await muster('device list --json')).stdout)
  expect(clients).toMatchObject([{ isThis: true }, { name: 'her browser' }])

  expect(await stop()).toMatchObject({ code: 0 })
  expect(existsSync(page)).toBe(false)
})
