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
  /** The permission that the caller must have, or null if none is required. */
  readonly permission?: string | null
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
  path,
  permission = 'read',
  query,
}: Documented): object {
  const params = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => [name, { type: 'string' }])
  const parameters = Object.entries(query ?? {}).map(([name, meaning]) => [
    name,
    { type: 'string', description: meaning },
  ])
  return {
    summary: description,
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
