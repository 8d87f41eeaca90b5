import { CliError } from '@muster/runtime/workstation/cli-error.ts'

/** The name under which Muster 0.4.0 ran a cluster of VMs on the user's computer. */
export const LOCAL_CLOUD = 'local'

/** The error for a cluster on that cloud. */
export function localCloudError(): CliError {
  return new CliError(
    'usage',
    'The cloud "local" of Muster 0.4.0 was removed. Your definition and its disks are kept',
    {
      hint: '"muster up --cloud ssh://localhost" replaces it. For the steps, see "Upgrading" in Muster’s CHANGELOG.md.',
    },
  )
}
