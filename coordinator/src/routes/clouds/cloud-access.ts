import { CLOUD_ENDPOINTS } from '@muster/protocol/api/endpoints/clouds.ts'
import { changeCloudAccess, findCloudUser, readCloudAccess } from '../../clouds/access.ts'
import { leaveSharedCloud } from '../../clouds/decline.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import { requireRight } from '../../sharing/require-right.ts'
import { findOwnCloud } from './clouds.ts'

/** Body limit for the largest signed access list. */
const ACCESS_BODY = 210_000

/** Registers the routes for clouds' signed access lists. */
export function registerCloudAccessRoutes(app: App, parts: Parts): void {
  const route = createRouter(app, parts, 'clouds')

  route(CLOUD_ENDPOINTS.access, {
    response: 'The list as signed by the owner.',
    errors: ['not-found', 'unknown-person'],
    handler: async (request) => {
      const cloud = await findOwnCloud(parts.store.read, request, request.params.id)
      const { with: name } = request.query
      const found = name === undefined ? undefined : await findCloudUser(parts, accountOf(request), name)
      return { ...(await readCloudAccess(parts.store.read, cloud)), ...(found === undefined ? {} : { found }) }
    },
  })

  route(CLOUD_ENDPOINTS.setAccess, {
    bodyLimit: ACCESS_BODY,
    errors: ['not-found', 'keyring-changed', 'wrong-statement', 'too-large', 'quota-exceeded'],
    handler: async (request) => {
      await parts.store.write(async (tx) => {
        await changeCloudAccess(parts, tx, await findOwnCloud(tx, request, request.params.id), request.body)
      })
    },
  })

  route(CLOUD_ENDPOINTS.giveBack, {
    errors: ['not-found', 'cloud-in-use'],
    handler: async (request) => {
      const by = accountOf(request)
      await parts.store.write(async (tx) => {
        const cloud = await requireRight(tx, by, 'use', (access) => tx.clouds.find(access, request.params.id))
        await leaveSharedCloud(parts, tx, cloud, by)
      })
    },
  })
}
