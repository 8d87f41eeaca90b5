import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { architectureOf, HOST } from '@muster/packaging/architecture.ts'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { checkProgram } from '@muster/packaging/check-program.ts'
import { OLDEST_GLIBC, shippedProgram } from '@muster/packaging/shipped-program.ts'
import { compareVersions, neededGlibc } from '@muster/packaging/symbol-versions.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { startProgram } from '../program.ts'
import { CURRENT_VERSION } from '../releases/previous-release.ts'
import { until } from '../until.ts'

const PROGRAMS = ['muster-agent', 'muster-cloud-agent', 'muster', 'muster-coordinator'] as const

describe('the executable built from the current sources', { tags: ['readelf'], timeout: 300_000 }, () => {
  test('is built once for concurrent callers, and runs', async () => {
    const [one, other] = await Promise.all([cachedBuild(), cachedBuild()])
    expect(other).toEqual(one)
    const { status, stdout, stderr } = spawnSync(one.file, ['--version'], { encoding: 'utf8' })
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    expect(stdout).toBe(`${CURRENT_VERSION}\n`)
  })

  test('is built again after another process has evicted it', async () => {
    // No other test uses this build.
    const options = { name: 'muster', architecture: HOST === 'x64' ? 'arm64' : 'x64' } as const
    const { file } = await cachedBuild(options)
    onTestFinished(() => rmSync(dirname(file), { recursive: true, force: true }))
    rmSync(dirname(file), { recursive: true })
    expect(architectureOf((await cachedBuild(options)).file)).toBe(options.architecture)
  })

  test.each(PROGRAMS)('%s performs its basic function', async (name) => {
    const { file, sbom } = await cachedBuild({ name })
    const version = spawnSync(file, ['--version'], { encoding: 'utf8' }).stdout.trim()
    expect(await checkProgram({ program: shippedProgram(name), version, file, sbom })).toEqual([])
  })

  test('a coordinator removes only the files left behind by a killed coordinator', async () => {
    const { file } = await cachedBuild({ name: 'muster-coordinator' })
    const folder = mkdtempSync(join(tmpdir(), 'muster-left-over-'))
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    const args = ['serve', '--listen', '127.0.0.1:0', '--mesh-listen', '/ip4/127.0.0.1/tcp/0']
    const serve = async (name: string) => {
      const program = startProgram(file, [...args, '--data', join(folder, name)], { env: { TMPDIR: folder } })
      await until('a coordinator that listens', () => program.stdout().includes('listening on') || undefined)
      return program
    }
    const unpacked = () => readdirSync(folder).filter((name) => name.startsWith('muster-assets-'))
    const [running, killed] = [await serve('a'), await serve('b')]
    await killed.stop('SIGKILL')
    expect(unpacked()).toHaveLength(2)
    const next = await serve('b')
    expect(unpacked()).toHaveLength(2)
    await Promise.all([running.stop(), next.stop()])
    expect(unpacked()).toEqual([])
  })

  test.each(PROGRAMS)('%s needs no newer glibc than documented', async (name) => {
    const needed = neededGlibc((await cachedBuild({ name })).file)
    expect(needed).toBeDefined()
    expect(compareVersions(needed ?? '', OLDEST_GLIBC)).toBeLessThanOrEqual(0)
  })
})
