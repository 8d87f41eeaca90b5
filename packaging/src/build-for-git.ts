import { mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BuildError } from './build-error.ts'
import { type BuiltProgram, buildPrograms } from './build-program.ts'
import { readCheckout } from './checkout.ts'
import { PACKED_PROGRAMS, writeCliPackage } from './npm-packages.ts'
import { shippedProgram } from './shipped-program.ts'

/** Writes the content of the npm package to `bin/dist`. npm runs this when it installs Muster from a git URL. */
try {
  const checkout = readCheckout()
  using work = mkdtempDisposableSync(join(tmpdir(), 'muster-git-'))
  const built: BuiltProgram[] = []
  for (const architecture of ['x64', 'arm64'] as const) {
    const input = { ...checkout, architecture, out: join(work.path, architecture) }
    built.push(...(await buildPrograms(input, PACKED_PROGRAMS.map(shippedProgram))))
  }
  const folder = join(checkout.root, 'bin/dist')
  rmSync(folder, { recursive: true, force: true })
  await writeCliPackage(checkout, built, folder)
} catch (error) {
  if (!(error instanceof BuildError)) throw error
  process.stderr.write(`${error.message}\n${error.hint}\n`)
  process.exitCode = BuildError.exitCode
}
