import { createHash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { BuildError } from './build-error.ts'
import { BUILD_HELP, type BuildOptions, readBuildOptions } from './build-options.ts'
import { type BuildInput, type BuiltProgram, buildPrograms } from './build-program.ts'
import { checkProgram } from './check-program.ts'
import { chooseNode } from './node-binary.ts'
import { makeCliPackage, makeCompanionPackage, UPLOADED_PROGRAMS } from './npm-packages.ts'
import { makeDebianPackage, makeTarball } from './packages.ts'
import { makeRpmPackage } from './rpm-package.ts'
import { runTool } from './run-tool.ts'
import { SHIPPED_PROGRAMS } from './shipped-program.ts'

/** Entry point of `npm run build:bin`; see {@link BUILD_HELP}. */
const root = join(import.meta.dirname, '../..')
const options = readBuildOptions(process.argv.slice(2))

if (typeof options === 'string') {
  console.error(`${options}\n\n${BUILD_HELP}`)
  process.exitCode = EXIT.usage
} else if (options.isHelp) console.log(BUILD_HELP)
else await run(options)

async function run({ node: given, out = join(root, 'dist'), hasPackages, isChecked }: BuildOptions): Promise<void> {
  try {
    const commit = git('rev-parse', '--short=12', 'HEAD')
    const epoch = Number(process.env['SOURCE_DATE_EPOCH'] ?? git('log', '-1', '--format=%ct') ?? 0)
    const node = chooseNode(given)
    if (given !== undefined) console.log(`using Node ${node.version} from ${node.file}`)
    const input = { root, out: resolve(out), node: node.file, nodeVersion: node.version, commit, epoch }
    const built = await buildAll(input, hasPackages)
    for (const file of built.files) console.log(`${(statSync(file).size / 1e6).toFixed(1).padStart(7)} MB  ${file}`)
    const problems = isChecked
      ? [...(await check(built.programs)), ...(await compareWithAnother(input, hasPackages))]
      : []
    for (const problem of problems) console.error(problem)
    if (isChecked && problems.length === 0) console.log('checked: the programs run, and the build is reproducible')
    process.exitCode = problems.length === 0 ? 0 : 1
  } catch (error) {
    if (!(error instanceof BuildError)) throw error
    console.error(`${error.message}\n${error.hint}`)
    process.exitCode = BuildError.exitCode
  }
}

/** Builds everything. The checksum file is last in the returned list. */
async function buildAll(
  input: BuildInput,
  hasPackages: boolean,
): Promise<{ readonly programs: readonly BuiltProgram[]; readonly files: readonly string[] }> {
  const programs = await buildPrograms(input, SHIPPED_PROGRAMS)
  const packages = hasPackages
    ? programs.flatMap((built) => [
        makeTarball(input, built),
        makeDebianPackage(input, built),
        makeRpmPackage(input, built),
      ])
    : []
  const uploaded = programs.filter(({ program }) => UPLOADED_PROGRAMS.some((name) => name === program.name))
  const version = programs.find(({ program }) => program.name === 'muster')?.version ?? ''
  const npmPackages = [
    await makeCliPackage(input),
    makeCompanionPackage(
      uploaded.map(({ file }) => file),
      { out: input.out, version, gzipLevel: 4 },
    ),
  ]
  const files = [...programs.flatMap(({ file, sbom }) => [file, sbom]), ...npmPackages, ...packages]
  const sums = join(input.out, 'SHA256SUMS')
  writeFileSync(sums, files.map((file) => `${sha256(file)}  ${basename(file)}\n`).join(''))
  return { programs, files: [...files, sums] }
}

async function check(programs: readonly BuiltProgram[]): Promise<readonly string[]> {
  const problems: string[] = []
  for (const built of programs) {
    const addons = built.program.assets.filter((path) => path.endsWith('.node')).map((path) => join(root, path))
    problems.push(...(await checkProgram(built, addons)))
  }
  return problems
}

/** Rebuilds in another folder to verify that the build is reproducible. */
async function compareWithAnother(input: BuildInput, hasPackages: boolean): Promise<readonly string[]> {
  const out = mkdtempSync(join(tmpdir(), 'muster-second-build-'))
  try {
    await buildAll({ ...input, out }, hasPackages)
    const [first, second] = [input.out, out].map((folder) => readFileSync(join(folder, 'SHA256SUMS'), 'utf8'))
    return first === second ? [] : [`two builds differ:\n${first}\n${second}`]
  } finally {
    rmSync(out, { recursive: true, force: true })
  }
}

function sha256(file: string): string {
  return createHash('sha256').update(readFileSync(file)).digest('hex')
}

/** Output of a git command in this checkout; undefined outside of one. */
function git(...args: readonly string[]): string | undefined {
  try {
    return runTool('git', args, { cwd: root }).trim()
  } catch (error) {
    if (error instanceof BuildError) return undefined
    throw error
  }
}
