import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { attachFiles } from '@muster/runtime/files/attached-files.ts'
import type { Architecture } from './architecture.ts'
import { type Bundle, bundleProgram } from './bundle.ts'
import { makeExecutable, writeDelta } from './executable.ts'
import { nodePin } from './node-binary.ts'
import { type PackageLock, packagesOf, renderSbom } from './sbom.ts'
import { type ShippedProgram, shippedProgram } from './shipped-program.ts'

/** Settings that all programs of one build share. */
export interface BuildInput {
  /** Root of the checkout. */
  readonly root: string
  /** Folder for the results. */
  readonly out: string
  readonly architecture: Architecture
  readonly commit: string | undefined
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

/** What an executable is made of. */
export interface ProgramParts {
  readonly bundle: Bundle
  /** Main file of the bundle. */
  readonly outfile: string
  /** The VM agent's executable, for a program that carries it. */
  readonly agent?: string | undefined
}

/** Builds programs sequentially. Each takes a few CPU seconds. */
export async function buildPrograms(
  input: BuildInput,
  programs: readonly ShippedProgram[],
): Promise<readonly BuiltProgram[]> {
  const work = mkdtempSync(join(tmpdir(), 'muster-build-'))
  try {
    mkdirSync(input.out, { recursive: true })
    const built: BuiltProgram[] = []
    const findAgent = async () =>
      built.find(({ program }) => program.name === 'muster-agent') ??
      (await buildProgram({ ...input, out: work }, shippedProgram('muster-agent'), { work }))
    for (const program of programs) {
      const agent = program.carriesAgent ? (await findAgent()).file : undefined
      built.push(await buildProgram(input, program, { work, agent }))
    }
    return built
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

async function buildProgram(
  input: BuildInput,
  program: ShippedProgram,
  { work, ...parts }: Pick<ProgramParts, 'agent'> & { readonly work: string },
): Promise<BuiltProgram> {
  const outfile = join(work, `${program.name}.cjs`)
  const bundle = await bundleProgram({ ...input, program, outfile })
  return finishProgram(input, program, { ...parts, bundle, outfile })
}

/** Turns a bundle into an executable and its SBOM. Intermediate files are written next to the bundle. */
export async function finishProgram(
  { root, out, epoch, architecture }: Pick<BuildInput, 'root' | 'out' | 'epoch' | 'architecture'>,
  program: ShippedProgram,
  { bundle, outfile, agent }: ProgramParts,
): Promise<BuiltProgram> {
  const { inputs, parts, version } = bundle
  const { flags, assets, unpacksAssets, cachesChunks = false } = program
  const file = join(out, program.name)
  await makeExecutable({
    root,
    bundle: outfile,
    architecture,
    flags,
    assets,
    unpacksAssets,
    parts,
    cachesChunks,
    outfile: file,
  })
  if (agent !== undefined) {
    const delta = await writeDelta(agent, dirname(outfile))
    attachFiles(file, [[basename(delta), delta]])
  }
  const lock: PackageLock = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
  const subject = { name: program.name, version, node: nodePin(architecture).version, epoch }
  const sbom = `${file}.cdx.json`
  writeFileSync(sbom, renderSbom(subject, packagesOf([...inputs, ...program.assets], lock)))
  return { program, version, file, sbom }
}
