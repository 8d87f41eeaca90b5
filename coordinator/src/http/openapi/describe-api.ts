import fastifySwagger from '@fastify/swagger'
import fastifySwaggerUi from '@fastify/swagger-ui'
import { Problem } from '@muster/protocol/wire/common.ts'
import type { App } from '../../parts.ts'
import { VERSION } from '../../version.ts'
import { type ApiDocument, refineDocument } from './refine-document.ts'

/** Swagger UI overrides: Muster's colors, no third-party banner, and higher text contrast. */
const THEME_CSS = `
.swagger-ui .topbar { display: none }
.swagger-ui, .swagger-ui .info .title, .swagger-ui .opblock-tag, .swagger-ui .opblock-tag small,
.swagger-ui .opblock .opblock-summary-description, .swagger-ui .parameter__in, .swagger-ui .response-col_links {
  color: #1b2a33
}
.swagger-ui .info .title small, .swagger-ui .info .title small.version-stamp { background: #0b7285 }
.swagger-ui .btn.authorize { border-color: #0b7285; color: #0b7285 }
.swagger-ui .info a, .swagger-ui .json-schema-2020-12-expand-deep-button { color: #0b7285 }
.swagger-ui .btn.authorize svg { fill: #0b7285 }
.swagger-ui .opblock.opblock-get .opblock-summary-method { background: #1c5fa8 }
.swagger-ui .opblock.opblock-post .opblock-summary-method { background: #1b7a4b }
.swagger-ui .opblock.opblock-put .opblock-summary-method { background: #9a4a00 }
.swagger-ui .opblock.opblock-patch .opblock-summary-method { background: #0b7285 }
.swagger-ui .opblock.opblock-delete .opblock-summary-method { background: #b3261e }
`

/** Generates the OpenAPI document from the schemas of all routes registered afterward, and serves it at `/docs`. */
export async function describeApi(app: App): Promise<void> {
  app.addSchema(Problem)
  await app.register(fastifySwagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Muster coordinator',
        version: VERSION,
        description: 'Manage contexts, machines, clusters and clouds. Errors are RFC 9457 problem documents.',
        license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
      },
      tags: [
        { name: 'accounts', description: 'Sign up, sign in, sign out' },
        { name: 'tokens', description: 'API tokens' },
        { name: 'device-authorizations', description: 'Sign-in by device code' },
        { name: 'contexts', description: 'Contexts and their immutable versions' },
        { name: 'sharing', description: 'Sharing of contexts and clusters' },
        { name: 'groups', description: 'Groups of users to share with' },
        { name: 'pairings', description: 'PINs, claims and the mailbox' },
        { name: 'machines', description: 'Paired machines' },
        { name: 'orders', description: 'Sealed messages to machines' },
        { name: 'clusters', description: 'Clusters, their members and machines' },
        { name: 'clouds', description: 'Clouds and their agents' },
        { name: 'releases', description: 'Agent releases, and user-data that installs them' },
        { name: 'events', description: 'The event log' },
        { name: 'market', description: 'Published contexts and clusters' },
        { name: 'notifications', description: 'Email and webhook channels' },
        { name: 'administration', description: 'Status of all accounts, for operators' },
        { name: 'system', description: 'Health checks and metadata' },
      ],
      components: {
        securitySchemes: {
          session: { type: 'apiKey', in: 'cookie', name: '__Host-muster', description: 'Browser session' },
          token: { type: 'http', scheme: 'bearer', description: 'API token, mst_…' },
          agent: { type: 'http', scheme: 'bearer', description: 'VM agent during pairing, msa_…' },
          cloudAgent: { type: 'http', scheme: 'bearer', description: 'Cloud agent, msc_…' },
          enrollment: { type: 'http', scheme: 'bearer', description: 'Single-use enrollment token, mse_…' },
          machine: { type: 'http', scheme: 'bearer', description: 'Paired machine, msm_…' },
        },
      },
    },
    transformObject(generated) {
      if (!('openapiObject' in generated)) return generated.swaggerObject
      refineDocument(generated.openapiObject as ApiDocument)
      return generated.openapiObject
    },
    refResolver: {
      buildLocalReference: (schema, _base, _fragment, index) => String(schema['$id'] ?? `schema${index}`),
    },
  })
  await app.register(fastifySwaggerUi, {
    routePrefix: '/docs',
    // Deep links put a link inside each button, which a screen reader cannot reach.
    uiConfig: { validatorUrl: null, deepLinking: false },
    theme: { title: 'API · Muster', css: [{ filename: 'muster.css', content: THEME_CSS }] },
  })
}
