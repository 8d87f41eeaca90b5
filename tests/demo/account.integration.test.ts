import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openAccount } from '../../demo/account.ts'
import { startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'

test("the reopened npm start account can replace a cloud's agent, which its token alone cannot", async () => {
  const coordinator = await startCoordinatorHere()
  onTestFinished(() => coordinator.stop())
  const folder = mkdtempSync(join(tmpdir(), 'muster-demo-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const { cloud } = await (await openAccount(coordinator.url, folder)).api.clouds.create({ name: 'meadow' })
  const again = await openAccount(coordinator.url, folder)
  await expect(again.api.clouds.renewToken(cloud.id)).rejects.toMatchObject({ code: 'session-needed' })
  expect(await again.inSession(({ clouds }) => clouds.renewToken(cloud.id))).toMatchObject({
    cloud: { name: 'meadow' },
  })
})
