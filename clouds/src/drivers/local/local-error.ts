import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CloudError, type CloudErrorCode, sanitizeCloudMessage } from '../../cloud/cloud-error.ts'
import { VmError, type VmErrorCode } from '../../hypervisors/hypervisor.ts'

const CODES: Readonly<Partial<Record<VmErrorCode, CloudErrorCode>>> = {
  'no-hypervisor': 'invalid',
  'bad-image': 'invalid',
  'disk-full': 'quota',
}

/** Wraps an operation so that failures of QEMU and of the filesystem become `CloudError`s. */
export function withCloudErrors<Args extends readonly unknown[], T>(operation: (...args: Args) => Promise<T>) {
  return (...args: Args): Promise<T> =>
    operation(...args).catch((cause: unknown) => {
      const message = sanitizeCloudMessage(messageOf(cause))
      if (cause instanceof VmError)
        throw new CloudError(CODES[cause.code] ?? 'unavailable', message, {
          cause,
          ...(cause.hint && { hint: cause.hint }),
        })
      if (cause instanceof CloudError || systemCode(cause) === undefined) throw cause
      throw new CloudError(systemCode(cause) === 'ENOSPC' ? 'quota' : 'unavailable', message, { cause })
    })
}
