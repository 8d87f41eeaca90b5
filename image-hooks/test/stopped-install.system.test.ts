import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { temporaryOf } from '../src/image-tree.ts'
import { PATHS } from '../src/layout.ts'
import { uninstall } from '../src/uninstall.ts'
import { verify } from '../src/verify.ts'
import { installIn, makeSmallTree, type SmallTree, snapshot } from './small-tree.ts'

/** Test timeout, far longer than needed on an idle machine. */
const SLOW_MS = 300_000

/**
 * Installs, and aborts just before the change with this number.
 *
 * @returns false if there were fewer changes
 */
async function installUntil(tree: SmallTree, changes: number): Promise<boolean> {
  const { signal } = new AbortController()
  let left = changes
  signal.throwIfAborted = () => {
    if (left-- === 0) throw new Error('stopped')
  }
  return installIn(tree, { signal }).then(
    () => false,
    (error: unknown) => {
      if (error instanceof Error && error.message === 'stopped') return true
      throw error
    },
  )
}

describe('an install that is interrupted before any one of its changes', { timeout: SLOW_MS }, () => {
  test('is completed by the next install', async () => {
    using whole = makeSmallTree('el')
    await installIn(whole)
    const desired = snapshot(whole.root)
    for (let changes = 0; ; changes++) {
      using tree = makeSmallTree('el')
      if (!(await installUntil(tree, changes))) break
      expect((await verify(tree.root, { isImage: false })).differences[0], `${changes}`).toMatchObject({
        kind: 'incomplete',
      })
      await installIn(tree)
      expect(snapshot(tree.root), `${changes}`).toEqual(desired)
    }
  })

  test('is removed completely by uninstall', async () => {
    for (let changes = 0; ; changes++) {
      using tree = makeSmallTree('debian')
      const before = snapshot(tree.outside)
      if (!(await installUntil(tree, changes))) break
      await uninstall({ root: tree.root, isPurge: false })
      expect(snapshot(tree.outside), `${changes}`).toEqual(before)
    }
  })

  test('or in the middle of a file: the partial file is reported, replaced and removed', async () => {
    using tree = makeSmallTree()
    const before = snapshot(tree.outside)
    await installIn(tree)
    const half = join(tree.root, temporaryOf(PATHS.agent))
    writeFileSync(half, 'half')
    expect((await verify(tree.root, { isImage: false })).differences).toMatchObject([{ kind: 'leftover' }])
    await uninstall({ root: tree.root, isPurge: false })
    expect(snapshot(tree.outside)).toEqual(before)
    await installUntil(tree, 3)
    writeFileSync(half, 'half')
    tree.write('../agent', '#!/bin/sh\necho newer\n')
    await installIn(tree)
    expect((await verify(tree.root, { isImage: false })).differences).toEqual([])
  })

  test('during an update: uninstall removes both old and new files', async () => {
    for (let changes = 0; ; changes++) {
      using tree = makeSmallTree()
      const before = snapshot(tree.root)
      await installIn(tree, { hasFullScreen: true })
      tree.write('../agent', '#!/bin/sh\necho newer\n')
      if (!(await installUntil(tree, changes))) break
      expect((await uninstall({ root: tree.root, isPurge: false })).kept, `${changes}`).toEqual([])
      expect(snapshot(tree.root), `${changes}`).toEqual(before)
    }
  })
})
