/** Sets up the web framework for the monitoring service, including its limits. */
import type { FastifyInstance, FastifyServerOptions } from 'fastify'
import { BODY_BYTES_MAX } from './http.ts'
import { schemaController } from './openapi.ts'

/** The maximum length of a path parameter, which may be a node's URL. */
const PARAMETER_CHARACTERS_MAX = 1_024

/**
 * Loads the framework and creates the app. The app never listens itself; it routes the requests of
 * another server.
 */
export async function createWebApp(
  frameworkErrors: NonNullable<FastifyServerOptions['frameworkErrors']>,
): Promise<FastifyInstance> {
  const { fastify } = await import('fastify')
  return fastify({
    logger: false,
    bodyLimit: BODY_BYTES_MAX,
    schemaController,
    routerOptions: { maxParamLength: PARAMETER_CHARACTERS_MAX },
    frameworkErrors,
  })
}
