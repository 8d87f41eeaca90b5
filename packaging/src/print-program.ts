import { BuildError } from './build-error.ts'
import { cachedBuild } from './cached-build.ts'
import { shippedProgram } from './shipped-program.ts'

/**
 * Prints the path of a program's executable, building it if necessary. Usage: `node print-program.ts NAME ARCH`. A
 * cloud agent or a CLI in a checkout runs this.
 */
try {
  const { name } = shippedProgram(process.argv[2] ?? '')
  const architecture = process.argv[3] === 'arm64' ? 'arm64' : 'x64'
  process.stdout.write(`${(await cachedBuild({ name, architecture })).file}\n`)
} catch (error) {
  if (!(error instanceof BuildError)) throw error
  process.stderr.write(`${error.message}\n${error.hint}\n`)
  process.exitCode = BuildError.exitCode
}
