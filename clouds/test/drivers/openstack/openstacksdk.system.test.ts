import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { CREDENTIAL_CASES } from './credential-cases.ts'
import { laptopFor, startRecordingKeystone } from './recording-keystone.ts'

/** Signs in with openstacksdk, and prints Nova's endpoint. Only its command line prompts, so a typed secret is passed. */
const SIGN_IN = `import os, sys, openstack.config
config = openstack.config.OpenStackConfig()
typed = {"password": sys.argv[1]} if sys.argv[1] else {}
cloud = config.get_one(os.environ.get("OS_CLOUD") or list(config.get_cloud_names())[0], **typed)
session = cloud.get_session()
catalog = session.auth.get_access(session).service_catalog
print(catalog.url_for("compute", interface=cloud.get_interface(), region_name=cloud.get_region_name() or None))`

// `credentials.integration.test.ts` expects the same requests from the driver.
test.each(CREDENTIAL_CASES)('openstacksdk agrees on $title', { tags: ['openstack'] }, async (item) => {
  const { url, requests } = await startRecordingKeystone()
  const { folder, environment } = laptopFor(item, url)
  const { openrc, typed = '' } = item
  const script = `${openrc ? '. ./hep-openrc.sh >&2;' : ''} exec /usr/bin/python3 -c "$@"`
  const args = ['-c', script, 'bash', SIGN_IN, openrc ? '' : typed]
  const client = promisify(execFile)('/bin/bash', args, { cwd: folder, env: environment })
  client.child.stdin?.end(`${typed}\n`)
  const { stdout: endpoint } = await client
  expect(requests.at(-1)).toEqual(item.auth)
  expect(endpoint.trim()).toBe(`${url}/${item.region ?? 'One'}/${item.interface ?? 'public'}`)
})
