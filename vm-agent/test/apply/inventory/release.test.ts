import { rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { Resource } from '@muster/contexts/resources/resource.ts'
import { expect, test } from 'vitest'
import { applyAs, depsFor, ORIGIN } from '../apply-fixture.ts'
import { fillTree, MINIMAL, makeTree, readTree } from '../tree-fixture.ts'

/* What happens to a key or a file when the context that added it is replaced by one without it. */

const KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`
const OWN_KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'B'.repeat(43)} mine`
const KEYS = 'root/.ssh/authorized_keys'

async function applyKey(files = {}) {
  const root = makeTree({ ...MINIMAL, ...files })
  const deps = depsFor(root)
  const key: Resource = { kind: 'ssh-key', user: 'root', key: `${KEY} guest`, origin: ORIGIN }
  await applyAs(deps, 'with', [key])
  return { root, release: () => applyAs(deps, 'without', []) }
}

test("a key is removed even if its line was edited since, and the user's own key stays", async () => {
  const { root, release } = await applyKey()
  fillTree(root, { [KEYS]: `${OWN_KEY}\nno-pty ${KEY} renamed\n` })
  await release()
  expect(readTree(root, KEYS)).toBe(`${OWN_KEY}\n`)
})

test('a key that was there before keeps its earlier options, and a file that was there stays', async () => {
  for (const before of [`restrict ${KEY}\n`, '']) {
    const { root, release } = await applyKey({ [KEYS]: before })
    await release()
    expect(readTree(root, KEYS)).toBe(before)
  }
})

test('a link that has replaced the file is not followed', async () => {
  const { root, release } = await applyKey({ 'etc/secret': `${KEY} guest\n` })
  rmSync(join(root, KEYS))
  symlinkSync('../../etc/secret', join(root, KEYS))
  await release()
  expect(readTree(root, KEYS)).toBe(`${KEY} guest\n`)
})
