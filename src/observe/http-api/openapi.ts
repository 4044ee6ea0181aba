/**
 * Generates the OpenAPI document of the service. It is built on first request, by a second web
 * server that never listens, because the generator would account for a third of all modules that a
 * node loads at startup.
 */
import type { FastifyServerOptions } from 'fastify'
import type { MonitorRoute } from './route.ts'

/**
 * These stub compilers are typed as `object` because Fastify's types require members that only Ajv
 * provides.
 */
const compilers: object = {
  buildValidator: () => () => () => true,
  buildSerializer: () => () => JSON.stringify,
}

/**
 * Schemas serve only as documentation, so nothing is compiled from them and the default compilers
 * are never loaded.
 */
export const schemaController: NonNullable<FastifyServerOptions['schemaController']> = {
  compilersFactory: compilers,
}

type Documented = Pick<MonitorRoute, 'answer' | 'body' | 'description' | 'path' | 'query'> & {
  readonly method: string
  /** The part of the path from which the operation's id is made. Default: all of it. */
  readonly name?: string
  /** The permission that the caller must have, or null if none is required. */
  readonly permission?: string | null
}

const SECURITY_SCHEMES = {
  token: { type: 'http', scheme: 'bearer' },
  apiKey: { type: 'apiKey', in: 'header', name: 'X-API-Key' },
} as const
/** The headers of actions, which are the routes that offer a dry run. */
const ACTION_HEADERS = {
  type: 'object',
  properties: {
    'Idempotency-Key': {
      type: 'string',
      maxLength: 128,
      description: 'A request that is repeated with the same key gets the first response',
    },
  },
}

/**
 * Generates the OpenAPI document for the routes.
 * @param version The software version.
 * @returns The document as JSON text.
 */
export async function openapiText(
  routes: readonly Documented[],
  version: string,
  title = 'MPREG monitoring',
): Promise<string> {
  const [{ fastify }, { fastifySwagger }] = await Promise.all([
    import('fastify'),
    import('@fastify/swagger'),
  ])
  const app = fastify({ logger: false, exposeHeadRoutes: false, schemaController })
  await app.register(fastifySwagger, {
    openapi: {
      openapi: '3.1.0',
      info: { title, description: 'Health, metrics and decisions of a node.', version },
      components: { securitySchemes: SECURITY_SCHEMES },
    },
  })
  for (const route of routes) {
    app.route({
      method: route.method,
      url: fastifyPath(route.path),
      schema: documentation(route),
      handler: () => undefined,
    })
  }
  await app.ready()
  return JSON.stringify(app.swagger())
}

/** Adds the path that a reverse proxy has removed to a document from {@link openapiText}. */
export function behindPrefix(document: string, prefix = ''): string {
  return prefix === ''
    ? document
    : `{"servers":${JSON.stringify([{ url: prefix }])},${document.slice(1)}`
}

/** For example, `GET /nodes/{id}` is `getNodesById`. */
function operationId(method: string, path: string): string {
  const words = path.replaceAll('{', 'by/').match(/[a-z\d]+/gi) ?? ['index']
  return (
    method.toLowerCase() +
    words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('')
  )
}

/**
 * Converts `{name}` path parameters to Fastify's notation, as in `/health/clusters/:cluster_id`.
 */
export function fastifyPath(path: string): string {
  return path.replaceAll(/\{(\w+)\}/g, ':$1')
}

function documentation({
  answer,
  body,
  description,
  method,
  path,
  name: ownPath = path,
  permission = 'read',
  query,
}: Documented): object {
  const params = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => [name, { type: 'string' }])
  const parameters = Object.entries(query ?? {}).map(([name, meaning]) => [
    name,
    { type: 'string', description: meaning },
  ])
  return {
    operationId: operationId(method, ownPath),
    summary: description,
    security: permission === null ? [] : [{ token: [] }, { apiKey: [] }],
    ...(query?.dry_run !== undefined && { headers: ACTION_HEADERS }),
    'x-permission': permission,
    ...(params.length > 0 && {
      params: { type: 'object', properties: Object.fromEntries(params) },
    }),
    ...(parameters.length > 0 && {
      querystring: { type: 'object', properties: Object.fromEntries(parameters) },
    }),
    ...(body !== undefined && { body }),
    ...(answer !== undefined && { response: { 200: answer } }),
  }
}
