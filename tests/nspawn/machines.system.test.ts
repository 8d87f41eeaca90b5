import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { testImage } from '../image/test-image.ts'
import { CASES } from '../machines/cases/all.ts'
import { nspawnMaker } from '../machines/nspawn-machine.ts'
import { createSite, type Site } from '../machines/site.ts'

/** The first run on a host builds a Debian tree and the agent's executable. */
const IMAGE_LIMIT_MS = 900_000
/** Several boots each, on machines that may be busy. */
const CASE_LIMIT_MS = 600_000

describe('machines in systemd-nspawn', { tags: ['nspawn-machines', 'lab'] }, () => {
  let site: Site

  beforeAll(async () => {
    await testImage('baked')
    site = await createSite(nspawnMaker)
  }, IMAGE_LIMIT_MS)

  afterAll(() => site?.remove())

  for (const { key, title, run } of CASES) {
    test(`(${key}) ${title}`, { timeout: CASE_LIMIT_MS }, async () => {
      const printed: string[] = []
      await run(site, (line) => printed.push(line))
      expect(printed).not.toEqual([])
    })
  }
})
