import { join } from 'node:path'
import { readRecord } from '../../laptop/gate.ts'
import { ANACONDA_CHANNEL, isOnlyElsewhere } from '../conda.ts'
import { noteRepair, type Recipe } from '../recipe.ts'
import type { CondaPackage, InstalledEnvironment } from './environment.ts'
import { withDependencies } from './imports.ts'

/** Channels that every mirror has, whichever one she has used. */
const COMMON_CHANNEL = /^https?:.*\/(conda-forge|bioconda)$/
/** Packages that have one build for CPUs and one for CUDA. */
const WITH_VARIANTS = ['pytorch', 'tensorflow', 'jaxlib']
/** Packages that only select one of those builds, or that come with it. */
const VARIANT_SELECTOR =
  /^(cpuonly|(pytorch|tensorflow)-(cpu|gpu|cuda|mutex)|(torch)?triton|cudnn|cudatoolkit|cuda-version)$/
/** Dependencies whose names differ between channels, and that do not affect results. */
const CHANNEL_DETAIL = /^(_.*|python_abi|numpy-base|mkl[-_].*|pip|wheel|certifi)$/

const channelOf = ({ url }: CondaPackage) => url.split('/').slice(0, -2).join('/').replace(COMMON_CHANNEL, '$1')
const isFromAnaconda = (one: CondaPackage) => ANACONDA_CHANNEL.test(channelOf(one).replace(/.*\/(?=anaconda$)/, ''))

/**
 * Adds a conda environment's packages. A worker of the same platform gets the same builds. Any other gets the same
 * versions of what she has asked for and of all Python and R packages, and the libraries that those need there.
 */
export function addCondaPackages(recipe: Recipe, { prefix, conda }: InstalledEnvironment, hasGpus: boolean): void {
  const { settings } = recipe
  const mismatched = conda.filter(
    ({ name, build }) => WITH_VARIANTS.includes(name) && /cuda|gpu/.test(build) !== hasGpus,
  )
  noteRepair(
    recipe,
    `Using the ${hasGpus ? 'CUDA' : 'CPU'} build`,
    mismatched.map(({ name }) => name),
  )
  if (conda.some(isFromAnaconda)) recipe.notes.push("Using conda-forge's builds instead of Anaconda's.")
  else if (mismatched.length === 0) {
    // Conda makes Python depend on pip, which must not come first.
    const dependencies = ({ name, depends }: CondaPackage) =>
      depends.filter((one) => name !== 'python' || one !== 'pip')
    const ordered = withDependencies(conda, ['python', ...conda.map(({ name }) => name)], dependencies)
    settings.condaBuilds = ordered.map(
      (one) => `${[channelOf(one), ...one.url.split('/').slice(-2)].join('/')}#${one.hash}`,
    )
  }

  const needed = new Set(conda.flatMap(({ depends }) => depends))
  const history =
    readRecord(prefix, join(prefix, 'conda-meta/history')).match(/^# (update|install|create) specs:.*/gm) ?? []
  const requested = new Set(history.join().match(/(?<=["']|::)[\w.-]+/g))
  const isEssential = ({ name }: CondaPackage) =>
    requested.has(name) || !needed.has(name) || WITH_VARIANTS.includes(name)
  const isLanguage = (name: string) => name === 'python' || name === 'r-base'
  const pinned = conda
    .filter((one) => isEssential(one) || [one.name, ...one.depends].some(isLanguage))
    .filter(({ name }) => !CHANNEL_DETAIL.test(name) && !(mismatched.length > 0 && VARIANT_SELECTOR.test(name)))
  const { foreign = [], portable = [] } = Object.groupBy(pinned, ({ name }) =>
    isOnlyElsewhere(name) ? 'foreign' : 'portable',
  )
  if (!settings.platform.startsWith('linux') || settings.condaBuilds.length === 0)
    noteRepair(
      recipe,
      'Skipping packages that only macOS or Anaconda has',
      foreign.map(({ name }) => name),
    )
  const ownChannel = (one: CondaPackage) =>
    isFromAnaconda(one) || channelOf(one) === '' ? 'conda-forge' : channelOf(one)
  const specs = portable.map((one) => {
    // A package of the same name in another channel may be anybody's.
    const isBound = ownChannel(one) !== 'conda-forge' && !/\/(pytorch|nvidia)$/.test(ownChannel(one))
    const variant = mismatched.includes(one) ? `=*${hasGpus ? 'cuda' : 'cpu'}*` : ''
    return `${isBound ? `${ownChannel(one)}::` : ''}${one.name}=${one.version}${variant}`
  })
  settings.channels = [...new Set(['conda-forge', ...portable.map(ownChannel)])]
  settings.condaAttempts = [{ message: '', specs: needed.has('python') ? [...specs, 'pip'] : specs }]
  settings.essential = portable.filter(isEssential).map(({ name }) => name)
  settings.versions = Object.fromEntries(portable.map(({ name, version }) => [name, version]))
}
