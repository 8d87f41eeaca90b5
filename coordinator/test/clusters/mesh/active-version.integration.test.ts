import { DEFINITION_PROTOCOL } from '@muster/mesh/rpc/program-requests.ts'
import { expect, test } from 'vitest'
import { type TestPerson, textAt } from '../../test-app.ts'
import { createCloud, createCluster, deploy, sendReport, workers } from '../../test-cloud.ts'
import { eventually, joinBySection, startMeshedApp } from './mesh-rig.ts'

const PATIENT = { timeout: 180_000 }
const PROBE = { name: 'http', port: 80, probe: { type: 'command', command: ['/bin/steal'] } }

/** Alice owns a cluster that Bob may edit. */
async function start() {
  const app = await startMeshedApp()
  const [alice, bob] = [await app.signUp('alice'), await app.signUp('bob')]
  const cloud = await createCloud(app, alice)
  const id = await createCluster(alice, [cloud])
  const path = `/api/v2/clusters/${id}`
  await alice.call('PUT', `${path}/shares`, { body: { with: 'bob', right: 'edit' } })
  const save = async (person: TestPerson) => {
    const services = [
      { name: 'head', kind: 'singleton', provides: [PROBE] },
      { name: 'worker', kind: 'scalable', max: 10 },
      { name: 'extra', kind: 'singleton' },
    ]
    const headers = { 'if-match': (await person.call('GET', path)).headers['etag'] ?? '' }
    const body = { services, clouds: [cloud.inDefinition] }
    expect((await person.call('PUT', `${path}/definition`, { body, headers })).status).toBe(200)
  }
  const meshVersion = async () => (await alice.call('GET', `${path}/mesh`)).json['definitionVersion']
  const authorize = (service: string) => alice.call('POST', `${path}/machines`, { body: { service, cloud: 'north' } })
  return { app, alice, bob, cloud, id, path, save, meshVersion, authorize }
}

test("hand-joined machines get an editor's version only after the owner has saved one", PATIENT, async () => {
  const { alice, bob, save, meshVersion, authorize } = await start()
  await save(bob)
  expect(await meshVersion()).toBe(1)
  expect((await authorize('extra')).status).not.toBe(201)

  const member = await joinBySection(textAt(await authorize('head'), 'section'))
  await eventually(() => (member.mesh.phase().phase === 'member' ? true : undefined))
  const { version, coordinator = '' } = member.mesh.definition() ?? {}
  expect(version).toBe(1)
  const { signal } = new AbortController()
  const document = await eventually(() =>
    member.programs.send(coordinator, DEFINITION_PROTOCOL, new Uint8Array(), signal).catch(() => undefined),
  )
  expect(new TextDecoder().decode(document)).not.toContain('steal')

  await save(alice)
  await eventually(() => (member.mesh.definition()?.version === 3 ? true : undefined))
})

test('a running cluster follows the deployed version, whoever saves another', PATIENT, async () => {
  const { alice, bob, cloud, id, path, save, meshVersion } = await start()
  await deploy(alice, id, { machines: [workers(1)] })
  await save(bob)
  expect(await meshVersion()).toBe(1)

  const scaled = await deploy(alice, id, { after: 1, machines: [workers(2)] })
  const paused = await alice.call('PATCH', `${path}/deployment`, { body: { after: 2, isPaused: true } })
  expect([scaled.json['definitionVersion'], paused.json['definitionVersion']]).toEqual([1, 1])
  expect((await sendReport(cloud)).text).not.toContain('steal')

  // Bob saves again between Alice's plan and her deployment.
  await save(bob)
  expect((await deploy(alice, id, { after: 3, definitionVersion: 2 })).json['definitionVersion']).toBe(2)
  expect(await meshVersion()).toBe(2)

  await save(alice)
  expect(await meshVersion()).toBe(2)
  for (const definitionVersion of [3, 5]) {
    expect((await deploy(alice, id, { after: 4, definitionVersion })).json['code']).toBe('deployment-changed')
  }
})

test("a restarted coordinator does not pick up an editor's version", PATIENT, async () => {
  const { app, alice, bob, id, path, save } = await start()
  await deploy(alice, id, { machines: [workers(1)] })
  await save(bob)
  await app.mesh.stop()
  await app.close()

  const again = await startMeshedApp(app.folder)
  const headers = { cookie: alice.cookie, 'sec-fetch-site': 'same-origin' }
  expect((await again.call('GET', `${path}/mesh`, { headers })).json['definitionVersion']).toBe(1)
})
