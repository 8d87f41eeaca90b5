import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { type Person, signUp } from '../running/account.ts'
import { until } from '../until.ts'
import { type CloudHere, createCloudHere } from './cloud-agent.ts'

let coordinator: CoordinatorHere
let person: Person
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  person = await signUp(coordinator.url)
})
afterAll(() => coordinator.stop())

const LONG_MS = 300_000

async function enroll(cloud: CloudHere, name: string) {
  const { cloud: made, token } = await person.api.clouds.create({ name })
  expect(await cloud.enroll(coordinator.url, token)).toMatchObject({ code: 0 })
  return made
}

test(
  'a test machine is created, joins and is deleted; a running agent keeps its port and learns of the success',
  async () => {
    await using cloud = await createCloudHere()
    const { id } = await enroll(cloud, 'well')
    const state = () => readdirSync(join(cloud.folder, 'state')).toSorted()
    const before = state()
    const { code, stdout, stderr } = await cloud.command('doctor', '--machine')
    expect([code, stdout], stderr).toEqual([
      0,
      expect.stringMatching(/ok +machine +joined \d+ s after.*\nok +deletion +the cloud confirmed/),
    ])
    expect([cloud.roots(), await cloud.processes(), state()]).toEqual([[], [], before])

    cloud.start()
    await until('the agent', async () => ((await person.api.clouds.get(id)).isOnline ? true : undefined))
    expect(await cloud.command('doctor')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('is retrying failed launches now'),
    })
    expect(await cloud.command('doctor', '--machine')).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('systemctl stop muster-cloud-agent'),
    })
  },
  LONG_MS,
)

test(
  'a machine that never joins is reported with its last console lines and deleted',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'muster-broken-'))
    try {
      const program = join(folder, 'muster-agent')
      writeFileSync(program, '#!/bin/sh\necho no disk found\nexit 1\n', { mode: 0o700 })
      await using cloud = await createCloudHere([], program)
      await enroll(cloud, 'broken')
      const { code, stdout } = await cloud.command('doctor', '--machine')
      expect([code, stdout]).toEqual([
        1,
        expect.stringMatching(/problem machine +could not start: .*\n.*\n +no disk found/),
      ])
      expect(cloud.roots()).toEqual([])
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
  },
  LONG_MS,
)
