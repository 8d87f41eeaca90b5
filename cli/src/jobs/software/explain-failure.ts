import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import { pathsIn, readStart } from '../laptop/inspect-file.ts'

/** Modules whose package is known. No other name is ever advised: in a public index, it may belong to anybody. */
const PYTHON_PACKAGES = new Map(
  Object.entries({
    numpy: 'numpy',
    scipy: 'scipy',
    pandas: 'pandas',
    matplotlib: 'matplotlib',
    torch: 'torch',
    tables: 'tables',
    sklearn: 'scikit-learn',
    skimage: 'scikit-image',
    cv2: 'opencv-python-headless',
    PIL: 'pillow',
    yaml: 'pyyaml',
    Bio: 'biopython',
    bs4: 'beautifulsoup4',
    dateutil: 'python-dateutil',
    dotenv: 'python-dotenv',
    mpl_toolkits: 'matplotlib',
    pylab: 'matplotlib',
    pkg_resources: 'setuptools<81',
  }),
)
/** Modules and commands whose package has another name in conda-forge. */
const CONDA_PACKAGES = new Map(
  Object.entries({
    torch: 'pytorch',
    cv2: 'opencv',
    tables: 'pytables',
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
  /** This computer's environment. */
  readonly variables: Readonly<Record<string, string | undefined>>
}

/** Returns the next step if a job failed for lack of a module or a command. */
export function explainSoftwareFailure(failure: Failure): string | undefined {
  const { exitCode, output, source, folder } = failure
  // A failed installation has given its own advice.
  if (exitCode === 0 || exitCode === 125) return undefined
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
  if (source !== undefined && /:\/\/|^\/|\.sif$/.test(source))
    return `The image has no ${name}. Add it, or use another image.`
  const unused = source === undefined ? findUnusedFile(folder) : undefined
  if (unused !== undefined)
    return `${name} is not installed. To install this project's software, add --software ${quoteForDisplay(unused)}`
  if (name === module) return explainModule(failure, name)
  if (name === library) return `R has no package ${name}. ${findCondaPackage(source)}`
  return explainCommand(failure, name)
}

function findUnusedFile(folder: string): string | undefined {
  return ['', 'binder/', 'envs/', '../']
    .flatMap((prefix) => pathsIn(join(folder, prefix)).map((path) => prefix + basename(path)))
    .find((path) => /(^|\/)(requirements.*\.(txt|in)|(env|conda)[^/]*\.ya?ml|pixi\.toml)$/.test(path))
}

/** Returns a command that declares the software which the user has on this computer. */
function findExportCommand({ variables, folder }: Failure): string | undefined {
  if (existsSync(join(folder, 'Pipfile.lock'))) return 'pipenv requirements > requirements.txt'
  if (existsSync(join(folder, 'setup.py'))) return 'echo "-e ." > requirements.txt'
  const active = variables['VIRTUAL_ENV']
  // The environments of uv have no pip.
  if (active) return `${existsSync(join(active, 'bin/pip')) ? '' : 'uv '}pip freeze > requirements.txt`
  if (variables['CONDA_PREFIX'] && variables['CONDA_DEFAULT_ENV'] !== 'base')
    return 'conda env export --from-history > environment.yml'
  return undefined
}

function explainModule(failure: Failure, module: string): string {
  const { source, folder } = failure
  const name = PYTHON_PACKAGES.get(module)
  const findPackage = (file: string) =>
    `The job has no module ${module}. Look up which package provides it, since the names often differ, and declare that in ${file}. If it is your own code, copy it into this folder.`
  if (source === undefined) {
    const command = findExportCommand(failure) ?? (name && `echo ${quoteForDisplay(name)} >> requirements.txt`)
    if (command === undefined) return findPackage('requirements.txt')
    return `This folder declares no software. Run this, and then the job again: ${command}`
  }
  if (new RegExp(`^[\\s"-]*${name ?? module}\\s*([=<>~"]|$)`, 'im').test(readStart(join(folder, source))))
    return `${source} lists ${name ?? module}, but it was left out. The messages at the start of the job say why.`
  if (name === undefined) return findPackage(source.replace(/(uv|poetry)\.lock$/, 'pyproject.toml'))
  if (/\.ya?ml$|pixi\.toml$/.test(source)) return addCondaPackage(source, CONDA_PACKAGES.get(module) ?? name)
  return source.endsWith('uv.lock')
    ? `Add the package with: uv add ${quoteForDisplay(name)}`
    : `Add ${name} to the dependencies in ${source}.`
}

function explainCommand({ source, isManaged, isSimulated, host }: Failure, command: string): string {
  if (/^(docker|podman|apptainer|singularity)$/.test(command)) return 'To run in a container, use --image docker://NAME'
  if (/^(conda|mamba|module)$/.test(command))
    return `Leave out "${command}", and list the packages in environment.yml. Jobs start with them active.`
  const known = CONDA_PACKAGES.get(command)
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
