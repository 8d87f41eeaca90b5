import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { HOST } from '@muster/packaging/architecture.ts'
import { finishProgram } from '@muster/packaging/build-program.ts'
import { bundleProgram } from '@muster/packaging/bundle.ts'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { makeCliPackage, PACKED_PROGRAMS } from '@muster/packaging/npm-packages.ts'
import { type ShippedProgram, shippedProgram } from '@muster/packaging/shipped-program.ts'
import { PROJECT_ROOT } from '../program.ts'

/** The workspace of a program. */
export type BrokenProgram = 'vm-agent' | 'cloud-agent' | 'coordinator'

/** Builds an npm package in which one program passes its self-test, but exits as a daemon. @returns the tarball, in `out` */
export async function makeBrokenPackage(version: string, broken: BrokenProgram, out: string): Promise<string> {
  const input = { root: PROJECT_ROOT, commit: undefined, version, out, epoch: 0, architecture: HOST }
  const built: { readonly program: ShippedProgram; readonly file: string }[] = []
  for (const program of PACKED_PROGRAMS.map(shippedProgram)) {
    const isBroken = program.entry.startsWith(`${broken}/`)
    if (!isBroken && !(program.carriesAgent && broken === 'vm-agent')) {
      built.push({ program, ...(await cachedBuild({ name: program.name, version })) })
      continue
    }
    const outfile = join(out, `${program.name}.cjs`)
    const bundle = await bundleProgram({ ...input, program, outfile })
    if (isBroken) appendFileSync(outfile, "\n;if (['run', 'serve'].includes(process.argv[2])) process.exit(1)\n")
    built.push(await finishProgram(input, program, { bundle, outfile, agent: program.carriesAgent && built[0]?.file }))
  }
  return await makeCliPackage(input, built)
}
