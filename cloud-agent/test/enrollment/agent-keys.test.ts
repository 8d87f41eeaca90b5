import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { signerOf } from '@muster/protocol/orders/party.ts'
import { findSuccessor } from '@muster/protocol/orders/succession.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { formerPeersOf, generateAgentKeys, replaceAgentKeys } from '../../src/enrollment/agent-keys.ts'
import { ENROLLMENT_FILE } from '../../src/enrollment/enrollment.ts'

test('replacing the keys ends the enrollment, and each former key leads to the newest', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-keys-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const random = createSeededRandom(1)
  const replace = async () => {
    await replaceAgentKeys(folder, random)
    return await generateAgentKeys(folder, random)
  }
  const first = await generateAgentKeys(folder, random)
  writeFileSync(join(folder, ENROLLMENT_FILE), '{}')
  const [second, third] = [await replace(), await replace()]

  expect(existsSync(join(folder, ENROLLMENT_FILE))).toBe(false)
  expect(new Set([first.sealing, second.sealing, third.sealing]).size).toBe(3)
  expect(formerPeersOf(first)).toEqual([])
  expect(formerPeersOf(third)).toEqual([first.identity.peer, second.identity.peer])
  expect(findSuccessor(third.successions, signerOf(first.seed).publicKey)).toBe(signerOf(third.seed).publicKey)
})
