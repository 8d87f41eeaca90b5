// @module-tag ssh

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { gatewaysFolder, readGatewayRecord, saveGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import type { Computer } from '@muster/gateway/deps.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import type { HereOptions } from '../cli/harness/in-process-cli.ts'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { sshKeyOf } from '../cli/harness/ssh-keys.ts'
import { signUp } from '../running/account.ts'

/* What the device commands refuse, and what they request of a gateway. */

const GATEWAY = 'gw0123456789'
/** Stands for a gateway that logs its requests, and cannot replace its keys. */
const FAKE_SSH = `#!/bin/sh
for command; do :; done
case $command in
  'echo; cat') echo; exec cat ;;
  *'gateway serve') while read -r method request; do
    echo "$method $request" >>"$0.log"
    [ "$method" != replaceKeys ] || exit 1
    echo '{}'
  done ;;
esac
`

const stack = new AsyncDisposableStack()
let coordinator: CoordinatorHere
beforeAll(async () => {
  coordinator = stack.adopt(await startCoordinatorHere(), (started) => started.stop())
})
afterAll(() => stack.disposeAsync())

async function createOwner(login: string) {
  const { api } = await signUp(coordinator.url, login)
  /** A computer with an ssh key of this name. */
  async function createComputer(name: string) {
    const cli = stack.use(createCommandLine(coordinator.url))
    mkdirSync(join(cli.folder, '.ssh'))
    cli.file('.ssh/id.pub', sshKeyOf(name))
    writeFileSync(join(cli.folder, 'ssh'), FAKE_SSH, { mode: 0o755 })
    const log = cli.file('ssh.log', '')
    const { token } = await api.accounts.createToken({ name, scopes: [...ALL_SCOPES], expiresInDays: 1 })
    const env = { MUSTER_TOKEN: token, PATH: `${cli.folder}:/usr/bin:/bin` }
    const run = (args: string | readonly string[], options?: HereOptions) =>
      cli.run(['device', ...(typeof args === 'string' ? args.split(' ') : args)], { ...options, env })
    const json = async (args: string) => JSON.parse((await run(args.replace(/^\S+/, '$& --json'))).stdout)
    const deps = { environment: { configFolder: join(cli.folder, 'config/muster') } } as Computer
    return {
      cli,
      deps,
      run,
      json,
      key: async () => (await json('list')).clients.find(({ isThis }: { isThis: boolean }) => isThis).signing,
      requests: (method: string) =>
        readFileSync(log, 'utf8')
          .split('\n')
          .filter((line) => line.startsWith(method)),
      addGateway: (id = GATEWAY) =>
        saveGatewayRecord(deps, {
          ...{ id, cloudName: 'site', phase: 'ready', hasCoordinator: false, hostKeys: [] },
          ...{ server: coordinator.url, addresses: { public: '192.0.2.1', private: '192.0.2.1' } },
        }),
    }
  }
  const laptop = await createComputer('laptop')
  await laptop.run('link')
  async function link(name: string) {
    const other = await createComputer(name)
    await laptop.run(`link ${(await other.json('link')).link} --yes`)
    // A device lists its ssh keys with its first command that could sign.
    await other.run('remove nobody')
    return { ...other, signing: await other.key() }
  }
  return { api, laptop, createComputer, link }
}

test('a gateway keeps only the keys of the devices that stay, and the removal is open until it has new keys', async () => {
  const { laptop, link } = await createOwner('ada')
  const [stolen, desktop] = [await link('stolen'), await link('desktop')]
  await laptop.addGateway()
  for (const args of [`remove --yes -- ${stolen.signing}`, 'remove --yes'])
    expect(await laptop.json(args)).toMatchObject({ isFinished: false, failures: [expect.stringContaining('site')] })
  const isKept = (line: string) => ['desktop', 'stolen'].map((name) => line.includes(keyFingerprint(sshKeyOf(name))))
  expect(laptop.requests('lockOut').map(isKept)).toEqual([
    [true, false],
    [true, false],
  ])
  // Naming another device does not merely resume that removal.
  expect(await laptop.run(`remove --yes -- ${desktop.signing}`)).toMatchObject({ code: 1 })
  expect(await laptop.json('list')).toMatchObject({ clients: [{ isThis: true }], removal: { isFinished: false } })
})

test('after a finished removal, another device of the same name can be removed', async () => {
  const { laptop, link } = await createOwner('abby')
  const [first, second] = [await link('first'), await link('second')]
  await laptop.run(`remove --yes -- ${first.signing}`)
  const [{ name }] = (await laptop.json('list')).clients
  expect((await laptop.run(['remove', '--yes', name])).stderr).toContain('Multiple devices')
  expect(await laptop.run(['remove', '--yes', '--', second.signing])).toMatchObject({ code: 0 })
  expect((await laptop.json('list')).clients).toMatchObject([{ isThis: true }])
})

test('a removal is not finished while a gateway that another computer manages has the old keys', async () => {
  const { api, laptop, link } = await createOwner('bea')
  const { cloud } = await api.clouds.create({ name: 'site' })
  await api.clouds.change(cloud.id, { gateway: { id: GATEWAY, address: '192.0.2.1', hasCoordinator: false } })
  expect(await laptop.json(`remove --yes -- ${(await link('stolen')).signing}`)).toMatchObject({
    isFinished: false,
    failures: [expect.stringContaining('may still be root on the gateway of site')],
  })
})

test('no device is removed, and no list of devices is replaced, without a yes and a name that fits only one', async () => {
  const { laptop, createComputer, link } = await createOwner('cleo')
  const { signing } = await link('desktop')
  const { clients } = await laptop.json('list')
  await laptop.run(`remove -- ${signing}`, { responses: ['n'] })
  expect(await laptop.run(`remove -- ${signing}`)).toMatchObject({ code: 64 })
  expect((await laptop.run(['remove', '--yes', ''])).stderr).toContain('No browser or CLI is named ""')
  expect((await laptop.run(['remove', '--yes', clients[1].name])).stderr).toContain('Multiple devices')
  const stranger = await createComputer('stranger')
  expect((await stranger.run('recover', { responses: ['n'] })).stderr).toMatch(/Replace the list.*Nothing was changed/s)
  expect((await laptop.json('list')).clients).toEqual(clients)
})

test("a linking file overwrites no file and no other gateway's record, and its key ends with its use", async () => {
  const { laptop, createComputer } = await createOwner('dana')
  await laptop.addGateway()
  const existing = laptop.cli.file('existing', 'mine')
  await laptop.run(`export ${existing}`)
  expect([readFileSync(existing, 'utf8'), (await laptop.json('list')).clients.length]).toEqual(['mine', 1])

  const file = join(laptop.cli.folder, 'desktop.muster')
  await laptop.run(`export ${file}`)
  const [, { signing: fileKey }] = (await laptop.json('list')).clients
  const [busy, desktop] = [await createComputer('busy'), await createComputer('desktop')]
  await busy.addGateway('gw00000000aa')
  expect((await busy.run(`import ${file}`)).stderr).toContain('already has another gateway in site')
  expect(await desktop.run(`import ${file}`)).toMatchObject({ code: 0 })
  expect(desktop.requests('authorize').map((line) => line.includes(fileKey))).toEqual([true, false])
  expect(await readGatewayRecord(desktop.deps, GATEWAY)).toMatchObject({ cloudName: 'site' })
  expect(existsSync(join(gatewaysFolder(desktop.deps), 'imported-key'))).toBe(false)
})
