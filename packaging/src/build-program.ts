import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Bundle, bundleProgram } from './bundle.ts'
import { makeExecutable, stripNode } from './executable.ts'
import { type PackageLock, packagesOf, renderSbom } from './sbom.ts'
import type { ShippedProgram } from './shipped-program.ts'

/** Settings that all programs of one build share. */
export interface BuildInput {
  /** Root of the checkout. */
  readonly root: string
  /** Folder for the results. */
  readonly out: string
  /** Node binary to embed. It also generates the code cache, so it must run on this machine. */
  readonly node: string
  /** Its version, for the SBOM. @default the version of this process */
  readonly nodeVersion?: string
  readonly commit: string | undefined
  /** Overrides the output of `--version`, which is otherwise the manifest version plus the commit. */
  readonly version?: string | undefined
  /** Source timestamp, in Unix seconds. */
  readonly epoch: number
}

/** A program that was built. */
export interface BuiltProgram {
  readonly program: ShippedProgram
  readonly version: string
  /** The executable. */
  readonly file: string
  readonly sbom: string
}

/** Builds programs sequentially. Each takes a few CPU seconds and 300 MB of temporary disk space. */
export async function buildPrograms(
  input: BuildInput,
  programs: readonly ShippedProgram[],
): Promise<readonly BuiltProgram[]> {
  const work = mkdtempSync(join(tmpdir(), 'muster-build-'))
  try {
    mkdirSync(input.out, { recursive: true })
    const node = join(work, 'node')
    stripNode(input.node, node)
    const built: BuiltProgram[] = []
    for (const program of programs) built.push(await buildProgram(input, program, { work, node }))
    return built
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

async function buildProgram(
  input: BuildInput,
  program: ShippedProgram,
  { work, node }: { readonly work: string; readonly node: string },
): Promise<BuiltProgram> {
  const outfile = join(work, `${program.name}.cjs`)
  const bundle = await bundleProgram({ ...input, program, outfile })
  return finishProgram(input, program, { bundle, outfile, node })
}

/** Turns a bundle into an executable and its SBOM. Intermediate files are written next to the bundle. */
export async function finishProgram(
  { root, out, epoch, nodeVersion = process.versions.node }: Pick<BuildInput, 'root' | 'out' | 'epoch' | 'nodeVersion'>,
  program: ShippedProgram,
  { bundle, outfile, node }: { readonly bundle: Bundle; readonly outfile: string; readonly node: string },
): Promise<BuiltProgram> {
  const { inputs, parts, version } = bundle
  const { flags, assets, unpacksAssets } = program
  const file = join(out, program.name)
  await makeExecutable({ root, bundle: outfile, node, flags, assets, unpacksAssets, parts, outfile: file })
  const lock: PackageLock = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
  const subject = { name: program.name, version, node: nodeVersion, epoch }
  const sbom = `${file}.cdx.json`
  writeFileSync(sbom, renderSbom(subject, packagesOf([...inputs, ...program.assets], lock)))
  return { program, version, file, sbom }
}
