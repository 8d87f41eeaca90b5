import type { Resource } from '@muster/contexts/resources/resource.ts'
import type { TargetMachine } from '../machine.ts'
import { appendHandler } from './append.ts'
import { checkHandler } from './check.ts'
import { cloudInitHandler } from './cloud-init.ts'
import { commandHandler } from './command.ts'
import { directoryHandler } from './directory.ts'
import { editHandler } from './edit.ts'
import { fileHandler } from './file.ts'
import { groupHandler } from './group.ts'
import type { Finding } from './handler.ts'
import { hostnameHandler } from './hostname.ts'
import { linkHandler } from './link.ts'
import { mountHandler } from './mount.ts'
import { passwordHandler } from './password.ts'
import { portHandler } from './port.ts'
import { restartHandler } from './restart.ts'
import { scriptHandler } from './script.ts'
import { serviceHandler } from './service.ts'
import { sshKeyHandler } from './ssh-key.ts'
import { sudoHandler } from './sudo.ts'
import { swapHandler } from './swap.ts'
import { sysctlHandler } from './sysctl.ts'
import { timezoneHandler } from './timezone.ts'
import { userHandler } from './user.ts'
import { volumeHandler } from './volume.ts'

/** Dispatches to the handler for a resource's kind and returns the change it needs. Changes nothing. Packages and repositories are handled by `Software`. */
export function inspectResource(
  desired: Exclude<Resource, { kind: 'package' | 'repository' }>,
  machine: TargetMachine,
): Promise<Finding> {
  switch (desired.kind) {
    case 'file':
      return fileHandler.inspect(desired, machine)
    case 'edit':
      return editHandler.inspect(desired, machine)
    case 'directory':
      return directoryHandler.inspect(desired, machine)
    case 'link':
      return linkHandler.inspect(desired, machine)
    case 'group':
      return groupHandler.inspect(desired, machine)
    case 'user':
      return userHandler.inspect(desired, machine)
    case 'password':
      return passwordHandler.inspect(desired, machine)
    case 'ssh-key':
      return sshKeyHandler.inspect(desired, machine)
    case 'service':
      return serviceHandler.inspect(desired, machine)
    case 'restart':
      return restartHandler.inspect(desired, machine)
    case 'hostname':
      return hostnameHandler.inspect(desired, machine)
    case 'swap':
      return swapHandler.inspect(desired, machine)
    case 'port':
      return portHandler.inspect(desired, machine)
    case 'sysctl':
      return sysctlHandler.inspect(desired, machine)
    case 'command':
      return commandHandler.inspect(desired, machine)
    case 'script':
      return scriptHandler.inspect(desired, machine)
    case 'append':
      return appendHandler.inspect(desired, machine)
    case 'sudo':
      return sudoHandler.inspect(desired, machine)
    case 'timezone':
      return timezoneHandler.inspect(desired, machine)
    case 'volume':
      return volumeHandler.inspect(desired, machine)
    case 'mount':
      return mountHandler.inspect(desired, machine)
    case 'cloud-init':
      return cloudInitHandler.inspect(desired, machine)
    case 'check':
      return checkHandler.inspect(desired, machine)
  }
}
