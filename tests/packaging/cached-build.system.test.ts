import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { checkProgram } from '@muster/packaging/check-program.ts'
import { DATABASE_ADDON, shippedProgram } from '@muster/packaging/shipped-program.ts'
import { compareVersions, neededGlibc } from '@muster/packaging/symbol-versions.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { startProgram } from '../program.ts'
import { until } from '../until.ts'
import { NEWER_VERSION } from './newer-version.ts'

const ADDON = join(import.meta.dirname, '../..', `${DATABASE_ADDON}${process.arch}.node`)
const WITHOUT_DATABASE = ['muster-agent', 'muster-cloud-agent', 'muster'] as const
const PROGRAMS = [...WITHOUT_DATABASE, 'muster-coordinator'] as const

describe('the executable built from the current sources', { tags: ['readelf'], timeout: 300_000 }, () => {
  test('is built once for concurrent callers, and runs', async () => {
    const [one, other] = await Promise.all([cachedBuild(), cachedBuild()])
    expect(other).toEqual(one)
    const { status, stdout, stderr } = spawnSync(one.file, ['--version'], { encoding: 'utf8' })
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    expect(stdout).toMatch(/^\d+\.\d+\.\d+\n$/)
  })

  test('reports a different version when built with one', async () => {
    const [built, usual] = [await cachedBuild({ version: NEWER_VERSION }), await cachedBuild()]
    expect(spawnSync(built.file, ['--version'], { encoding: 'utf8' }).stdout).toBe(`${NEWER_VERSION}\n`)
    expect(built.digest).not.toBe(usual.digest)
  })

  test.each(PROGRAMS)('%s performs its basic function', async (name) => {
    const { file, sbom } = await cachedBuild({ name })
    const version = spawnSync(file, ['--version'], { encoding: 'utf8' }).stdout.trim()
    const addon = name === 'muster-coordinator' ? [ADDON] : []
    expect(await checkProgram({ program: shippedProgram(name), version, file, sbom }, addon)).toEqual([])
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

  test('a coordinator runs where only its data folder is not noexec', { tags: ['root'] }, async () => {
    const { file } = await cachedBuild({ name: 'muster-coordinator' })
    const folder = mkdtempSync(join(tmpdir(), 'muster-noexec-'))
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    const migrate = (data: string) => {
      const script = `cd "$1" && mkdir -p tmp && mount -t tmpfs -o noexec none tmp && mount -t tmpfs -o noexec none /var/tmp
        mkdir -p bin && touch bin/program && mount --bind bin bin && mount -o remount,bind,ro bin && mount --bind "$2" bin/program
        HOME=$1/tmp TMPDIR=$1/tmp exec bin/program migrate --data "$1/$3"`
      return spawnSync('unshare', ['--mount', 'sh', '-ec', script, 'sh', folder, file, data], { encoding: 'utf8' })
    }
    const migrated = migrate('data')
    expect(migrated.status, migrated.stderr).toBe(0)
    expect(readdirSync(join(folder, 'data')).filter((name) => name.startsWith('.'))).toEqual([])
    expect(migrate('tmp/data').stderr).toContain('set TMPDIR')
  })

  test.each(WITHOUT_DATABASE)('%s needs no newer glibc than documented', async (name) => {
    const needed = neededGlibc((await cachedBuild({ name })).file)
    expect(needed).toBeDefined()
    expect(compareVersions(needed ?? '', shippedProgram(name).glibc)).toBeLessThanOrEqual(0)
  })

  test("a newer glibc requirement is detected: the database addon exceeds the agent's limit", () => {
    expect(compareVersions(neededGlibc(ADDON) ?? '', shippedProgram('muster-agent').glibc)).toBeGreaterThan(0)
  })
})
