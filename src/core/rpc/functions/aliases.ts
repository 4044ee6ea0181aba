/**
 * The dotted names that the Python client sends from its release 0.3 on. It calls `app.add` where
 * its program says `add`, and has names below `mpreg.` for the built-in functions.
 *
 * A request is rewritten once, where it arrives from a client. Rights, the rules for other
 * clusters, hooks, metrics and other nodes then see only the function's own name.
 */
import type { Command, RpcRequest } from '../../wire/index.ts'

/** What a node knows about the names of functions. */
export interface FunctionNames {
  /** Whether any node is known to register the name. */
  has(name: string): boolean
  /** False for a node that uses hubs, which does not know the functions of other clusters. */
  isComplete(): boolean
}

const APPLICATION_PREFIX = 'app.'
const BUILTIN_PREFIX = 'mpreg.'

/** `mpreg.queue.*` and `mpreg.cache.*` are missing because they take other arguments. */
const BUILTINS: ReadonlyMap<string, string> = new Map([
  ...below('system', ['echo', 'echos', 'list_peers', 'cluster_map', 'cluster_map_v2']),
  ...below('disco', ['catalog_query', 'catalog_watch', 'summary_query', 'summary_watch']),
  ...below('disco', ['resolver_cache_stats', 'resolver_resync']),
  ...below('disco', ['access_audit'], 'discovery_'),
  ...below('dns', ['register', 'unregister', 'list', 'describe'], 'dns_'),
  ...below('rpc', ['list', 'describe', 'describe_local', 'report'], 'rpc_'),
  ...below('policy', ['namespace_status', 'namespace_policy_validate', 'namespace_policy_apply']),
  ...below('policy', ['namespace_policy_export', 'namespace_policy_audit']),
])

/** Returns the request with the functions' own names, or the same object if it has no alias. */
export function resolveAliases(request: RpcRequest, names: FunctionNames): RpcRequest {
  if (!request.cmds.some(mayBeAlias)) return request
  const cmds = request.cmds.map((cmd) => {
    const fun = resolveAlias(cmd.fun, names)
    return fun === cmd.fun ? cmd : { ...cmd, fun }
  })
  return { ...request, cmds }
}

/** Returns the name of the function that a client reaches by calling this name. */
export function resolveAlias(name: string, names: FunctionNames): string {
  const target = targetOf(name, names)
  return target === undefined || names.has(name) ? name : target
}

function mayBeAlias({ fun }: Command): boolean {
  return fun.startsWith(APPLICATION_PREFIX) || fun.startsWith(BUILTIN_PREFIX)
}

/** The function that a name stands for unless the name is registered itself. */
function targetOf(name: string, names: FunctionNames): string | undefined {
  if (!name.startsWith(APPLICATION_PREFIX)) return BUILTINS.get(name)
  const bare = name.slice(APPLICATION_PREFIX.length)
  // The client leaves dotted names as they are, so `app.shop.add` never means `shop.add`.
  return names.isComplete() && !bare.includes('.') && names.has(bare) ? bare : undefined
}

function below(namespace: string, leaves: readonly string[], ownPrefix = ''): [string, string][] {
  return leaves.map((leaf) => [`${BUILTIN_PREFIX}${namespace}.${leaf}`, `${ownPrefix}${leaf}`])
}
