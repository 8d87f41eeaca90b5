import { expect, test } from 'vitest'
import { appointOperator } from '../../../src/administration/operators.ts'
import { VERSION } from '../../../src/version.ts'
import { listAt, START_MS, textAt } from '../../test-app.ts'
import { REPORT, sendReport } from '../../test-cloud.ts'
import { createTestFleet } from '../../test-fleet.ts'

async function start() {
  const fleet = await createTestFleet()
  const olga = await fleet.testApp.signUp('olga')
  await fleet.testApp.store.write((tx) => appointOperator(tx, olga.id, { actor: 'operator', at: START_MS }))
  return { ...fleet, get: (path: string) => olga.call('GET', `/api/v2/administration/${path}`) }
}

test('operators see versions and the state of clouds, but no names, messages or outdated counts', async () => {
  const { testApp, north, south, get } = await start()
  await testApp.clock.advance(120_000)
  const problems = [{ code: 'denied', message: 'project hush is locked', since: '2026-11-22T12:00:00Z' }]
  await sendReport(north, { report: { ...REPORT, program: 'cloud-agent 9.0.0', machines: 2, problems } })
  expect((await get('status')).json).toMatchObject({
    version: VERSION,
    database: expect.stringMatching(/^(SQLite|PostgreSQL) \d+\./),
    cloudAgents: expect.arrayContaining([{ version: '9.0.0', count: 1 }]),
    machineAgents: [{ count: 1 }],
  })
  const response = await get('clouds')
  const clouds = new Map(listAt(response, 'items').map((cloud) => [cloud['id'], cloud]))
  expect(clouds.get(north.id)).toMatchObject({ owner: 'alice', state: 'degraded', machines: 2, problems: ['denied'] })
  expect(clouds.get(south.id)).toMatchObject({ state: 'offline' })
  expect(clouds.get(south.id)).not.toHaveProperty('machines')
  expect(response.text).not.toMatch(/hush|north/)
})

test('the audit log says who did what, without names or status reports', async () => {
  const { alice, cluster, get } = await start()
  const path = `/api/v2/machines/${textAt(await alice.call('GET', '/api/v2/machines'), 'items.0.id')}`
  for (const name of ['hush-1', 'hush-2'])
    expect((await alice.call('PATCH', path, { body: { name }, headers: { 'if-match': '*' } })).status).toBe(200)
  const { text } = await get('audit-log?format=jsonl')
  const events = text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(events[0]).toMatchObject({ sequence: 1, type: 'account-created', details: { login: 'alice' } })
  expect(events.filter(({ type }) => type === 'deployment-changed')).toMatchObject([
    { actorLogin: 'alice', subject: cluster },
  ])
  expect(text).not.toMatch(/"lab"|north|hush/)
})

test('a long CSV export starts at the given day, has each event once, and contains no formula', async () => {
  const { testApp, get } = await start()
  const accounts = Array.from({ length: 4100 }, (_, index) => `acc_${index}`)
  const event = { at: Date.UTC(2026, 10, 23), actor: '=SUM("1",2)', subject: '@x', data: { with: 'a;=1\n' } }
  await testApp.store.write((tx) => tx.events.appendFor(accounts, { ...event, type: 'share-changed' }))
  const [head, ...rows] = (await get('audit-log?since=2026-11-23')).text.trimEnd().split('\r\n')
  expect(rows.map((row) => /acc_\d+/.exec(row)?.[0])).toEqual(accounts)
  expect(rows[0]).toContain(String.raw`"'=SUM(""1"",2)","","acc_0","","'@x","{""with"":""a\u003b=1\n""}"`)
  expect((await get('audit-log?since=2026-11-24')).text).toBe(`${head}\r\n`)
  expect((await get('audit-log?since=yesterday')).status).toBe(400)
})
