import { once } from 'node:events'
import { mkdir, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { SQLITE_FILE } from '@muster/coordinator/store/store.ts'
import { saveGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import { filesOf } from '@muster/gateway/local/layout.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { expect, onTestFinished, test } from 'vitest'
import { outputOf, runMuster, startMuster } from '../program.ts'
import { freePort } from '../running/free-port.ts'

test("a command renews its gateway's expired token, and warns once of another that expires soon", {
  tags: ['slow'],
}, async () => {
  const folder = await mkdtempDisposable(join(tmpdir(), 'muster-upkeep-'))
  onTestFinished(folder.remove)
  const env = { XDG_CONFIG_HOME: folder.path, XDG_STATE_HOME: folder.path }
  const computer = {
    environment: { stateFolder: join(folder.path, 'muster'), configFolder: join(folder.path, 'muster') },
  } as Parameters<typeof filesOf>[0]
  const { config } = filesOf(computer, 'muster-coordinator')
  const [id, port, data] = ['gw0123456789', await freePort(), join(folder.path, 'data')]
  await mkdir(join(config, '..'), { recursive: true, mode: 0o700 })
  await writeFile(
    config,
    `listen = 127.0.0.1:0\ntls-listen = 127.0.0.1:${port}\npublic-url = https://127.0.0.1:${port}\nmesh = off\ndata = ${data}\n`,
  )
  const bootstrap = (...args: string[]) =>
    outputOf(
      startMuster('muster-coordinator', ['bootstrap', '--config', config, '--gateway', id, '--login', 'ada', ...args]),
    )
  const { url: server } = JSON.parse(await bootstrap('--token-name', 'cron'))
  {
    using database = new DatabaseSync(join(data, SQLITE_FILE))
    database.exec(`update api_tokens set created_at = 0, expires_at = ${Date.now() + 13 * DAY_MS}`)
  }
  const coordinator = startMuster('muster-coordinator', ['serve', '--config', config])
  onTestFinished(async () => void (await coordinator.stop()))
  await Promise.race([once(coordinator.child.stdout ?? coordinator.child, 'data'), outputOf(coordinator)])
  await saveGatewayRecord(computer, {
    id,
    server,
    hasCoordinator: true,
    cloudName: 'local',
    phase: 'ready',
    hostKeys: [],
    localPorts: { agent: 0, pages: 0, api: port, mesh: 0 },
  })
  const credentials = join(folder.path, 'muster/credentials.json')
  const signIns = { [server]: { token: 'expired', login: 'ada', expiresAt: '2020-01-01T00:00:00Z' } }
  await writeFile(credentials, JSON.stringify({ version: 1, server, signIns }), { mode: 0o600 })

  const list = () => runMuster('muster', ['cluster', 'list'], { env })
  expect(await list()).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/An API token expires.*\n {2}Its name is "cron"/),
  })
  const renewed = await readFile(credentials, 'utf8')
  expect(await list()).toMatchObject({ code: 0, stderr: expect.not.stringContaining('token') })
  expect(await readFile(credentials, 'utf8')).toBe(renewed)
})
