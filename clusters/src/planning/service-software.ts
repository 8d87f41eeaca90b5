import type { SoftwareName } from '@muster/contexts/distributions/distribution.ts'
import { DEFAULT_SYSTEM_PLUGINS, selectPlugins } from '@muster/contexts/plan/select-plugins.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { SELECTION_SECTION } from '@muster/contexts/userdata/known-sections.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'

/** Software that a service's machines need. */
export interface NeededSoftware {
  readonly name: SoftwareName
  /** Whether the context may install it from a source of its own, so that the distribution's version is irrelevant. */
  readonly hasOwnSource: boolean
  /** Set if the context seems to install a GPU driver as well. */
  readonly hasGpuDriver?: boolean
}

/** The needed software by service name. */
export type ServiceSoftware = ReadonlyMap<string, readonly NeededSoftware[]>

/** Plugins that install the software of the same name. */
const INSTALLING_PLUGINS = ['condor', 'squid', 'cvmfs', 'apptainer'] as const
/** Matches a repository's address in INI, or a list of repositories in cloud-config. */
const REPOSITORIES = /^([\w-]+\.url[ \t]*[=:]|yum_repos:|[ \t]+sources:)/m

/** Matches the names of GPU drivers' packages and installers. */
export const GPU_DRIVER_PACKAGES = /nvidia-(driver|open|headless|kernel|linux|vgpu)|cuda-drivers|ubuntu-drivers|amdgpu/i

/**
 * Finds the software that each service needs.
 *
 * @param texts - the services' contexts with their parameters filled in, by service name. For one that is missing,
 * because it is sealed for example, the cluster's queue determines the software
 */
export function findServiceSoftware(
  { services }: Pick<ClusterDefinition, 'services'>,
  texts: ReadonlyMap<string, string>,
): ServiceSoftware {
  const hasSlurmQueue = services.some(({ demand }) => demand?.source === 'slurm')
  const softwareOf = ({ name, kind, demand, context }: ClusterService): readonly NeededSoftware[] => {
    const text = texts.get(name)
    if (text !== undefined) return softwareIn(text)
    if (!hasSlurmQueue || context === undefined || (demand === undefined && kind !== 'scalable')) return []
    return [{ name: kind === 'scalable' ? 'slurm-worker' : 'slurm-head', hasOwnSource: false }]
  }
  return new Map(services.map((service) => [service.name, softwareOf(service)]))
}

function softwareIn(text: string): readonly NeededSoftware[] {
  const { ini, scripts } = decodeContext(text)
  const { names: plugins } = selectPlugins(ini.sections.get(SELECTION_SECTION), DEFAULT_SYSTEM_PLUGINS)
  const isInstalledByScript = (plugin: string) =>
    scripts.some((script) => script.text.includes(plugin) && /\b(install|dpkg|rpm)\b/.test(script.text))
  const packages = [...(ini.sections.get('packages')?.options.values() ?? [])].flatMap(({ value }) =>
    value.split(/[\s,]+/),
  )
  // Naming Slurm's package installs the distribution's version all the same.
  const isListed = (plugin: string) => plugin !== 'slurm' && packages.some((name) => name.includes(plugin))
  const driver = GPU_DRIVER_PACKAGES.test(text) ? { hasGpuDriver: true } : {}
  const needed = (plugin: string, name: SoftwareName) =>
    plugins.includes(plugin) && ini.sections.has(plugin)
      ? [{ name, hasOwnSource: REPOSITORIES.test(text) || isInstalledByScript(plugin) || isListed(plugin), ...driver }]
      : []
  const isHead = ini.sections.get('slurm')?.options.get('role')?.value.trim().toLowerCase() === 'head'
  return [
    ...needed('slurm', isHead ? 'slurm-head' : 'slurm-worker'),
    ...INSTALLING_PLUGINS.flatMap((plugin) => needed(plugin, plugin)),
  ]
}
