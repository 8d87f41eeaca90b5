import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

/**
 * `npm run check [-- --fix]`: checks types, lint rules and formatting. Every step runs, so one call shows all problems.
 * `--fix` formats the code and applies safe fixes.
 */
const root = join(import.meta.dirname, '../..')
const tsc = join(root, 'node_modules/.bin/tsc')
/**
 * Runs Biome from its platform package, because the wrapper requires other platforms' packages, which the registry may
 * lack.
 */
const biome = join(root, `node_modules/@biomejs/cli-${process.platform}-${process.arch}/biome`)
const fix = process.argv.includes('--fix') ? ['--write'] : []

/** Returns the command that type-checks one project incrementally. */
function typesOf(project: string): readonly string[] {
  const known = join(root, '.cache/types', `${project.replaceAll(/\W/g, '-')}.tsbuildinfo`)
  return [tsc, '-p', project, '--incremental', '--tsBuildInfoFile', known]
}

const steps = [
  { name: 'types', argv: typesOf('.') },
  { name: 'types of the pure packages, without Node', argv: typesOf('tsconfig.pure.json') },
  { name: 'types of the pages', argv: typesOf('coordinator/web') },
  { name: 'lint and format', argv: [biome, 'check', '--error-on-warnings', ...fix, '.'] },
  { name: 'Python', argv: [process.execPath, join(import.meta.dirname, 'check-python.ts'), ...process.argv.slice(2)] },
  { name: 'standard terms', argv: [process.execPath, join(import.meta.dirname, 'check-names.ts')] },
] as const

let failures = 0
for (const step of steps) {
  const [program = '', ...args] = step.argv
  const { status, error } = spawnSync(program, args, { cwd: root, stdio: 'inherit' })
  const passed = status === 0
  if (!passed) failures++
  console.log(`${passed ? 'ok    ' : 'FAILED'} ${step.name}${error === undefined ? '' : `: ${error.message}`}`)
}
process.exitCode = failures === 0 ? 0 : 1
