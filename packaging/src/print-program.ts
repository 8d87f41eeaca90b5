import { BuildError } from './build-error.ts'
import { cachedBuild } from './cached-build.ts'
import { shippedProgram } from './shipped-program.ts'

/**
 * Prints the path of a program's executable, building it if necessary. Usage: `node print-program.ts NAME`. A cloud
 * agent or a CLI in a checkout runs this.
 */
try {
  const { name } = shippedProgram(process.argv[2] ?? '')
  process.stdout.write(`${(await cachedBuild({ name })).file}\n`)
} catch (error) {
  if (!(error instanceof BuildError)) throw error
  process.stderr.write(`${error.message}\n`)
  process.exitCode = BuildError.exitCode
}
