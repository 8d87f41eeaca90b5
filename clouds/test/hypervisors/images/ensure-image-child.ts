import type { Host } from '@muster/clouds/hypervisors/hypervisor.ts'
import { ensureImage } from '@muster/clouds/hypervisors/images/stock-images.ts'
import { systemClock as clock } from '@muster/runtime/time/clock.ts'

/** `ensure-image-child.ts FOLDER MIRROR`: downloads Debian 13, for tests that kill a download or give it a small disk. */
const [imagesFolder = '', mirror] = process.argv.slice(2)
const variables = { MUSTER_IMAGE_MIRROR: mirror }
const host: Host = { platform: 'linux', architecture: 'x64', childEnv: {}, variables, imagesFolder, clock }
await ensureImage(host, 'debian-13', { report: () => undefined, signal: new AbortController().signal })
