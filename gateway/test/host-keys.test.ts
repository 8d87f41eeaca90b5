import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { encodeHostKey } from '@muster/contexts/cluster/host-key.ts'
import { signerOf } from '@muster/protocol/orders/party.ts'
import { withSuccession } from '@muster/protocol/orders/succession.ts'
import { writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { expect, onTestFinished, test } from 'vitest'
import { backupPaths } from '../src/access/gateway-records.ts'
import { currentHostKeys, followHostKey } from '../src/access/host-keys.ts'
import type { Computer } from '../src/deps.ts'

const keyOf = (seed: number) => signerOf(new Uint8Array(32).fill(seed))
const [first, second, third, thief] = [keyOf(1), keyOf(2), keyOf(3), keyOf(9)]
const GATEWAY = { id: 'gw0123456789', hostKeys: [encodeHostKey(first.publicKey)] }

async function createComputer() {
  const configFolder = mkdtempSync(join(tmpdir(), 'muster-gateway-'))
  onTestFinished(() => rmSync(configFolder, { recursive: true }))
  const deps = { environment: { configFolder } } as Computer
  const { sealed, attempt } = backupPaths(deps, GATEWAY.id)
  for (const path of [sealed, attempt]) await writePrivateFile(path, {})
  return {
    follow: (replaced: typeof first, { publicKey }: typeof first) =>
      followHostKey(deps, GATEWAY, withSuccession('', replaced, publicKey)),
    trusted: () => currentHostKeys(deps, GATEWAY),
    backupFiles: () => [sealed, attempt].filter(existsSync),
  }
}

test("a stranger's statement changes no host key, and deletes no backup", async () => {
  const { follow, trusted, backupFiles } = await createComputer()
  expect(await follow(thief, second)).toBe(false)
  expect(await trusted()).toEqual(GATEWAY.hostKeys)
  expect(backupFiles()).toHaveLength(2)
})

test('a replaced host key loses its backup, and can name no other successor', async () => {
  const { follow, trusted, backupFiles } = await createComputer()
  expect(await follow(first, second)).toBe(true)
  expect(backupFiles()).toEqual([])
  expect(await follow(first, thief)).toBe(false)
  expect(await follow(second, third)).toBe(true)
  expect(await trusted()).toEqual([encodeHostKey(third.publicKey)])
})
