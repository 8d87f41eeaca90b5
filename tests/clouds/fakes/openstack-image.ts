import { hash } from 'node:crypto'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { type Handler, type OpenstackCall, type OpenstackWorld, pageOf, Refusal } from './openstack-world.ts'

/** Glance, with the order of its checks and its statuses as in release 30. */
export function imageService(project: string): Readonly<Record<string, Handler>> {
  return {
    'GET /images'(world, { query }) {
      const listed = world.images.filter(({ visibility, owner, status = 'active' }) => {
        const isVisible = query.has('visibility') || visibility !== 'community'
        const fields = Object.entries({ visibility, owner, status })
        return isVisible && fields.every(([key, value]) => [null, 'all', value].includes(query.get(key)))
      })
      return pageOf(world, 'images', query.get('sort') === 'updated_at:desc' ? listed.toReversed() : listed, query)
    },
    'GET /images/ID'(world, call) {
      const image = findImage(world, call)
      const { downloaded } = world.glance
      if (image['status'] === 'importing') {
        const failed = { status: 'queued', os_glance_failed_import: 'disk' }
        Object.assign(image, downloaded === undefined ? failed : stored(downloaded))
      }
      return { status: 200, body: image }
    },
    'POST /images'(world, { body }) {
      enforce(world, 'add_image')
      if (Number(body['min_ram']) < 0) throw new Refusal(400, 'error', 'Cannot be a negative value')
      const id = String(body['id'])
      if (world.glance.usedIds.has(id)) throw new Refusal(409, 'error', `Image ID ${id} already exists!`)
      world.glance.usedIds.add(id)
      const image = { ...body, id, owner: project, status: 'queued', created_at: isoTime(systemClock.now()) }
      world.images.push(image)
      return { status: 201, body: image }
    },
    'POST /images/ID/import'(world, call) {
      if (world.forbiddenActions.has('web-download')) throw new Refusal(400, 'error', 'Unknown import method name')
      Object.assign(findQueued(world, call), { status: 'importing', os_glance_failed_import: '' })
      return { status: 202 }
    },
    'PUT /images/ID/file'(world, call) {
      enforce(world, 'upload_image')
      Object.assign(findQueued(world, call), stored(String(call.body['data'])))
      return { status: 204 }
    },
    'DELETE /images/ID'(world, call) {
      world.images.splice(world.images.indexOf(findImage(world, call)), 1)
      return { status: 204 }
    },
  }
}

function stored(data: string) {
  return { status: 'active', os_hash_algo: 'sha512', os_hash_value: hash('sha512', data) }
}

function enforce({ forbiddenActions }: OpenstackWorld, rule: string): void {
  if (forbiddenActions.has(rule)) throw new Refusal(403, 'error', `You are not authorized to complete ${rule} action.`)
}

function findImage({ images }: OpenstackWorld, { parts: [id] }: OpenstackCall) {
  const image = images.find((one) => one.id === id)
  if (image === undefined) throw new Refusal(404, 'error', `No image found with ID ${id}`)
  return image
}

function findQueued(world: OpenstackWorld, call: OpenstackCall) {
  const image = findImage(world, call)
  if (image['status'] !== 'queued') throw new Refusal(409, 'error', 'The image is not queued')
  return image
}
