// @module-tag slow

import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { type Person, signUp } from '../running/account.ts'
import { until } from '../until.ts'
import { createCloudHere } from './cloud-agent.ts'

let coordinator: CoordinatorHere
let person: Person
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  person = await signUp(coordinator.url)
})
afterAll(() => coordinator.stop())

test('reports missing setup before serving a cloud, and never accepts a token as an argument', async () => {
  await using cloud = await createCloudHere()
  expect(await cloud.command('run')).toMatchObject({ code: 78, stderr: expect.stringContaining('muster cloud add') })
  expect(await cloud.enroll(coordinator.url, '')).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('no-token'),
  })
  expect(await cloud.enroll(coordinator.url, 'wrong')).toMatchObject({ code: 77 })
  expect(await cloud.command('enroll', 'a-token', '--coordinator', coordinator.url)).toMatchObject({ code: 64 })
  const { code, stdout } = await cloud.command('doctor', '--json')
  const { checks } = JSON.parse(stdout) as { checks: { name: string; isOk: boolean }[] }
  expect([code, checks.filter(({ isOk }) => !isOk).map(({ name }) => name)]).toEqual([1, ['enrollment']])
})

test('an enrolled agent that has lost its key generates no new one and explains how to enroll again', async () => {
  await using cloud = await createCloudHere()
  const { token } = await person.api.clouds.create({ name: 'forgetful' })
  expect(await cloud.enroll(coordinator.url, token)).toMatchObject({ code: 0 })
  const state = join(cloud.folder, 'state')
  const key = readFileSync(join(state, 'mesh.key'))
  for (const file of ['mesh.key', 'sealing.key']) {
    rmSync(join(state, file))
    const before = readdirSync(state)
    const lost = { code: 78, stderr: expect.stringMatching(/error\[no-key\].*\n.*muster cloud token forgetful/) }
    expect(await cloud.command('run')).toMatchObject(lost)
    const { code, stdout } = await cloud.command('doctor')
    expect([code, stdout]).toEqual([1, expect.stringMatching(/problem state folder .*key file .* is missing/)])
    expect(readdirSync(state)).toEqual(before)
    writeFileSync(join(state, 'mesh.key'), key, { mode: 0o600 })
  }
  // Another agent's key is treated like a missing key.
  await using other = await createCloudHere()
  await other.enroll(coordinator.url, 'wrong')
  for (const file of ['mesh.key', 'sealing.key']) cpSync(join(other.folder, 'state', file), join(state, file))
  expect(await cloud.command('run')).toMatchObject({ code: 78, stderr: expect.stringContaining('error[no-key]') })
}, 300_000)

test('exits permanently when its owner issues a new token, and resumes after enrolling again', async () => {
  await using cloud = await createCloudHere()
  const { clouds } = person.api
  const { cloud: made, token } = await clouds.create({ name: 'here' })
  expect(await cloud.enroll(coordinator.url, token)).toMatchObject({ code: 0 })
  const agent = cloud.start()
  const isOnline = async () => ((await clouds.get(made.id)).isOnline ? true : undefined)
  await until('the agent to be online', isOnline)

  const { token: renewed } = await clouds.renewToken(made.id)
  expect(await agent.ended).toMatchObject({ code: 77, stderr: expect.stringContaining('error[replaced]') })
  expect(await cloud.command('run')).toMatchObject({ code: 77 })
  expect(await cloud.enroll(coordinator.url, renewed)).toMatchObject({ code: 0 })
  cloud.start()
  await until('the agent to be online again', isOnline)
}, 300_000)
