/** Checks the arguments of `node.attach` and `createHandler`. */
import { USER_OPTIONS, userOptionsProblem } from '../../../cluster/users/index.ts'
import {
  type OptionRule,
  type OptionRules,
  optionProblem,
  optionRules,
} from '../../../core/base/index.ts'
import { isServer } from '../../../core/platform/is-server.ts'
import { IS_NODE } from '../../../core/platform/runtime.ts'
import type { Settings } from '../../../core/settings/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import type { AttachOptions, GatewayOptions } from './attach-api.ts'
import type { HandlerOptions } from './create-handler.ts'

/** Allows only characters that need no escaping in a URL, a cookie or an HTML attribute. */
const PATH = /^(?:\/[\w~-][\w.~-]*)+$/
/** A token of RFC 9110, section 5.6.2. */
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/

const { callback, count, object, text, texts } = optionRules
const path: OptionRule = {
  holds: (value) => typeof value === 'string' && PATH.test(value),
  wanted: 'a path such as /mpreg, without a trailing slash',
}
const headerNames: OptionRule = {
  holds: (value) =>
    Array.isArray(value) &&
    value.every((name) => typeof name === 'string' && HEADER_NAME.test(name)),
  wanted: "a list of header names, such as ['X-Tenant']",
}
const OPTIONS: OptionRules<AttachOptions> = {
  path: {
    holds: (value) => value === false || path.holds(value),
    wanted: `false or ${path.wanted}`,
  },
  dashboard: path,
  gateway: object,
  closeServer: callback,
  ...USER_OPTIONS,
}
const GATEWAY_OPTIONS: OptionRules<GatewayOptions> = {
  functions: texts,
  outputs: texts,
  path,
  bodyBytesMax: count,
  callsMax: count,
  allowedHeaders: headerNames,
  exposedHeaders: headerNames,
  title: text,
}

/** @throws {InvalidOptionError} If the server or an option is invalid. */
export function checkAttach(server: unknown, options: AttachOptions, settings: Settings): void {
  if (!isServer(server)) {
    throw new InvalidOptionError(
      `attach needs a server of node:http or node:https: with Express what app.listen() returns, with Hono what serve() returns. For Fastify use mpreg/fastify${IS_NODE ? '' : '. With Bun.serve or Deno.serve, use createHandler'}`,
    )
  }
  const problem =
    optionProblem('attach', options, OPTIONS) ??
    gatewayProblem(options) ??
    userOptionsProblem(options)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  if (options.dashboard !== undefined && !settings.monitoringEnabled) {
    throw new InvalidOptionError(
      "the dashboard needs monitoring: set monitoring_enabled, or leave out the option 'dashboard' of attach",
    )
  }
}

/** @throws {InvalidOptionError} If an option is invalid. */
export function checkHandler(options: HandlerOptions): void {
  const { canSubscribe: _, ...rules } = { ...USER_OPTIONS, path }
  const problem = optionProblem('createHandler', options, rules) ?? userOptionsProblem(options)
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

function gatewayProblem({ gateway }: AttachOptions): string | undefined {
  if (gateway === undefined) return undefined
  const problem = optionProblem('the gateway', gateway, GATEWAY_OPTIONS)
  if (problem !== undefined) return problem
  if (gateway.functions === undefined)
    return "the gateway needs the names of its functions, such as { functions: ['prices.quote'] }, or an empty list if it serves only outputs"
  const pattern = [...gateway.functions, ...(gateway.outputs ?? [])].find((name) =>
    name.includes('*'),
  )
  return (
    pattern &&
    `the gateway does not accept a pattern such as '${pattern}': list each function and queue by its name`
  )
}
