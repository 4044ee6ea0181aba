/**
 * The service as an OpenAPI document. It is made when somebody first asks for it, by a second web
 * server that never listens: what it takes to make it is a third of all modules that a node would
 * load at its start.
 */
import type { FastifyServerOptions } from 'fastify'
import type { MonitorRoute } from './route.ts'

/** Their types ask for what only Ajv makes. */
const compilers: object = {
  buildValidator: () => () => () => true,
  buildSerializer: () => () => JSON.stringify,
}

/**
 * Schemas only document, so nothing is compiled from them, and the usual compilers are not even
 * loaded.
 */
export const schemaController: NonNullable<FastifyServerOptions['schemaController']> = {
  compilersFactory: compilers,
}

type Documented = Pick<MonitorRoute, 'answer' | 'body' | 'description' | 'path' | 'query'> & {
  readonly method: string
  /** That whoever asks must have; null: none. */
  readonly permission?: string | null
}

/**
 * @param version of the software.
 * @returns JSON text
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

/** A path with parameters as Fastify writes them: `/health/clusters/:cluster_id`. */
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
