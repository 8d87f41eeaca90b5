import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { isOfMachine } from './existing.ts'

/** Commands whose package is known. No other name is ever advised: in a public index, it may belong to anybody. */
const CONDA_PACKAGES = new Map(
  Object.entries({
    R: 'r-base',
    Rscript: 'r-base',
    mpicc: 'openmpi',
    mpicxx: 'openmpi',
    mpif90: 'openmpi',
    mpirun: 'openmpi',
    mpiexec: 'openmpi',
    cc: 'c-compiler',
    gcc: 'c-compiler',
    'c++': 'cxx-compiler',
    'g++': 'cxx-compiler',
    gfortran: 'fortran-compiler',
    nvcc: 'cuda-nvcc',
    make: 'make',
    cmake: 'cmake',
    java: 'openjdk',
    node: 'nodejs',
    cargo: 'rust',
    python3: 'python',
    pip3: 'pip',
  }),
)

/** A job that has failed. */
export interface Failure {
  readonly exitCode: number | undefined
  /** The end of its standard error. It is untrusted, so only plain names are taken from it. */
  readonly output: string
  readonly source: string | undefined
  /** Whether Muster runs the cluster. */
  readonly isManaged: boolean
  /** Whether its workers are processes on this computer, as in the demo. */
  readonly isSimulated?: boolean
  readonly host: string
  readonly folder: string
  /** Whether `source` is an environment on this computer. */
  readonly isInstalled?: boolean | undefined
}

/** Returns the next step if a job failed for lack of a module or a command. */
export function explainSoftwareFailure(failure: Failure): string | undefined {
  const { exitCode, output, source, folder } = failure
  // A failed installation has given its own advice.
  if (exitCode === 0 || exitCode === 125) return undefined
  // The end of Open MPI's message, which may be all that the output has of it.
  if (/not enough slots available|--(map-by :)?oversubscribe option/i.test(output))
    return 'mpirun starts at most one process for each CPU of the job. Request as many with --cpus.'
  const last = (pattern: RegExp) => [...output.matchAll(pattern)].at(-1)?.[1]
  const module = last(/No module named '?(\w{1,60})'?\r?$/gm)
  const library = last(/there is no package called [‘'](\w[\w.]{0,60})[’']/g)
  const command =
    last(/(?:^|: +)["'‘]?(\w[\w.+-]{0,60})["'’]?: (?:command |executable file )?not found/gm) ??
    last(/^(?:env|make(?:\[\d+\])?|\/usr\/bin\/env): ['‘]?(\w[\w.+-]{0,60})['’]?: No such file/gm)
  const name = module ?? library ?? command
  if (name === undefined) return undefined
  if (name === command && existsSync(join(folder, name))) return `To run a file of this folder, write ./${name}`
  if (name === module && [name, `${name}.py`, `src/${name}`].some((path) => existsSync(join(folder, path))))
    return `${name} is in this folder. Check that it is uploaded, and add --env PYTHONPATH=.:src`
  if (isOfMachine(source)) return explainMachine(failure, name)
  if (source !== undefined && /:\/\/|^\/|\.sif$/.test(source))
    return `The image has no ${name}. Add it, or use another image.`
  const unused = source === undefined || failure.isInstalled ? findUnusedFile(folder) : undefined
  if (unused !== undefined)
    return `${name} is not installed. To install this project's software, add --software ${quoteForDisplay(unused)}`
  if (name === module) return explainModule(failure, name)
  if (name === library && failure.isInstalled)
    return `The job has no R package ${name}. Follow the warning about it above. If there is none, check that it is installed on this computer, and add library(${name}) to the script.`
  if (name === library) return `R has no package ${name}. ${findCondaPackage(source)}`
  return explainCommand(failure, name)
}

function explainMachine({ host, source }: Pick<Failure, 'host' | 'source'>, name: string): string {
  const other = `To use another environment there, add --software ${host}:FOLDER`
  return `There is no ${name} in ${source}. ${other}\nTo install your own, add --software auto. If ${host} has no internet, that names its best environment.`
}

function findUnusedFile(folder: string): string | undefined {
  return ['', 'binder/', 'envs/', '../']
    .flatMap((prefix) => pathsIn(join(folder, prefix)).map((path) => prefix + basename(path)))
    .find((path) => /(^|\/)(requirements.*\.(txt|in)|(env|conda)[^/]*\.ya?ml|pixi\.toml)$/.test(path))
}

function explainModule({ source, isInstalled }: Failure, module: string): string {
  const remedy = isInstalled
    ? `Check that the command works on this computer with ${source}, or activate the environment in which it does.`
    : 'Activate an environment in which the command works on this computer, and the job gets its packages.'
  return `The job has no module ${module}. ${remedy}`
}

/** Returns the next step for a program that the worker lacks. */
export function explainCommand(
  {
    source,
    isManaged,
    isSimulated,
    isInstalled,
    host,
  }: Pick<Failure, 'source' | 'isManaged' | 'isSimulated' | 'isInstalled' | 'host'>,
  command: string,
): string {
  if (/^(docker|podman|apptainer|singularity)$/.test(command))
    return 'To run in a container, use --container docker://NAME'
  if (/^(conda|mamba|module)$/.test(command))
    return `Leave out "${command}", and list the packages in environment.yml. Jobs start with them active.`
  if (isOfMachine(source)) return explainMachine({ host, source }, command)
  const known = CONDA_PACKAGES.get(command)
  if (known !== undefined && isInstalled)
    return `The worker has no ${command}. Install ${known} into a conda environment with your other packages, and activate that.`
  if (known !== undefined) return addCondaPackage(source, known)
  const advice = `The worker has no ${command}. If it is your own program, install or build it in the job. ${findCondaPackage(source)}`
  if (isSimulated) return advice
  const other = isManaged
    ? `For a system package, add it to "packages" in ${host}.yaml, and run: muster up`
    : `If ${host} has a module for it, use: bash -lc 'module load NAME && …'`
  return `${advice}\n${other}`
}

function findCondaPackage(source: string | undefined): string {
  const file = source !== undefined && /\.ya?ml$|pixi\.toml$/.test(source) ? source : 'an environment.yml'
  return `If its documentation names a conda package, list that in ${file}.`
}

function addCondaPackage(source: string | undefined, name: string): string {
  if (source === undefined) return `To get it from conda-forge, run: echo "dependencies: [${name}]" > environment.yml`
  if (source.endsWith('pixi.toml')) return `Add the package with: pixi add ${quoteForDisplay(name)}`
  if (/\.ya?ml$/.test(source)) return `Add ${name} to the dependencies in ${source}.`
  if (source === 'requirements.txt')
    return `To get it from conda-forge, run: echo "dependencies: [${name}, pip: [-r ${source}]]" > environment.yml`
  return `List ${name} and your Python packages in an environment.yml, and add --software environment.yml`
}
