import { Type } from 'typebox'

/** Name of a cluster, service, cloud or port. It is a DNS label, because services resolve as `NAME.service.muster`. */
export const ClusterLabel = Type.String({
  pattern: '^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$',
  maxLength: 63,
  description: 'lower-case letters, digits and dashes, with no dash at either end',
})

/** A folder on a machine. */
export const AbsolutePath = Type.String({
  maxLength: 255,
  pattern: '^(/(?!\\.{1,2}(/|$))[^/\\u0000-\\u001f\\u007f]+)+$',
  description: 'an absolute path such as /var/spool/queue, without a trailing slash',
})

/** A machine's name in its cluster, such as `head-0` or `worker-cern-3`; see `machineName`. */
export const MachineName = Type.String({ pattern: '^[a-z0-9][a-z0-9-]{0,140}$', description: 'a name such as head-0' })

/** The name of a distribution's package. apt would take a leading dash for an option, and a trailing one for a removal. */
export const PackageName = Type.String({
  pattern: '^(?!.*(-|\\.deb|\\.rpm)$)[A-Za-z0-9][A-Za-z0-9_+.-]{0,127}$',
  description: 'the name of a package, such as gcc',
})
/** Maximum number of packages for a cluster, and for each of its services. */
export const MAX_PACKAGES = 200
