import type { JobsDeps } from '@muster/jobs/deps.ts'
import type { CliDeps } from './deps.ts'
import { listSecretFiles } from './files/secret-files.ts'
import { loadUpState } from './files/up-state.ts'
import { explainWait } from './status/explain-wait.ts'
import { version } from './version.ts'

/** Connects the jobs package to this CLI's records and coordinator. */
export function jobsDeps(deps: CliDeps): CliDeps & JobsDeps {
  return {
    ...deps,
    version,
    listCredentialFiles: async () => [
      ...Object.values((await loadUpState(deps)).clouds)
        .flatMap(({ settings }) => settings ?? [])
        .flatMap(({ credentials, overrides }) =>
          [credentials, overrides['credentials'], overrides['secure_file']].flatMap((path) => path || []),
        ),
      ...(await listSecretFiles(deps)),
    ],
    listDefinitionFiles: async () => Object.values((await loadUpState(deps)).clusters).map(({ file }) => file),
    explainWait: (host, job, signal) => explainWait({ ...deps, signal }, host, job),
  }
}
