import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { PURE_PACKAGES } from './workspaces.ts'

describe.each(PURE_PACKAGES)('the %s package in a browser', (name) => {
  const sources = fileURLToPath(new URL(`../../${name}/src/`, import.meta.url))
  let folder = ''
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'muster-bundle-'))
  })
  afterAll(() => {
    rmSync(folder, { recursive: true, force: true })
  })

  it('bundles every module without Node built-ins', async () => {
    const modules = readdirSync(sources, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'))
    expect(modules.length).toBeGreaterThan(50)
    const result = await build({
      entryPoints: modules.map((file) => join(sources, file)),
      bundle: true,
      platform: 'browser',
      format: 'esm',
      // Otherwise each module would get its own copy of its imports.
      splitting: true,
      outdir: folder,
      write: false,
      metafile: true,
      logLevel: 'silent',
    })
    expect(result.errors).toEqual([])
    const inputs = Object.entries(result.metafile.inputs)
    expect(inputs.length).toBeGreaterThan(modules.length)
    for (const [path, input] of inputs) {
      for (const imported of input.imports) expect(imported.path, path).not.toMatch(/^node:/)
    }
  })

  it('would fail to bundle if it imported a Node built-in', async () => {
    const outcome = await build({
      stdin: { contents: "import { readFileSync } from 'node:fs'; console.log(readFileSync)", loader: 'ts' },
      bundle: true,
      platform: 'browser',
      write: false,
      logLevel: 'silent',
    }).catch((fault: unknown) => fault)
    expect(outcome).toBeInstanceOf(Error)
  })
})
