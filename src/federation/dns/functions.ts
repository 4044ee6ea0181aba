/** The functions that clients call to register and find services. */

import type { SystemHost } from '../../cluster/contract/index.ts'
import type { Call } from '../../core/rpc/index.ts'
import { float, QueryError, type QueryFields, queryText, RawJson } from '../../core/wire/index.ts'
import type { Registry } from './registry.ts'
import { type Service, serviceOf } from './service.ts'

export type DnsCommands = Readonly<
  Record<
    'dns_describe' | 'dns_list' | 'dns_register' | 'dns_unregister',
    (request: QueryFields, call: Call) => Promise<object>
  >
>

export function dnsCommands(
  host: Pick<SystemHost, 'env' | 'registry' | 'visibility'>,
  services: Registry,
): DnsCommands {
  const { env, visibility } = host
  const { access, viewers } = visibility
  const now = () => float(env.clock.wall())

  function admitChange(name: string, request: QueryFields, { caller }: Call): void {
    access.admitChange(name, viewers.of(caller, request), caller)
  }

  /** Delegates to `catalog_query`, which applies the visibility rules and paginates. */
  async function find(request: QueryFields, call: Call): Promise<object> {
    const query = host.registry.list().find(({ name }) => name === 'catalog_query')
    if (query === undefined)
      throw new QueryError('this node does not answer catalog_query, which has the services')
    const { name, port, protocol, ...same } = request
    const fields = {
      ...same,
      entry_type: 'services',
      service_name: name,
      service_protocol: protocol,
      service_port: port,
    }
    const answer = await query.invoke([fields, {}], call)
    const { entry_type: _, ...rest } = (
      answer instanceof RawJson ? answer.parse() : answer
    ) as Readonly<Record<string, unknown>>
    return rest
  }

  return {
    async dns_register(request, call) {
      admitChange('dns_register', request, call)
      const { id, service } = await services.keep(serviceOf(request))
      return { registration_id: id, service: shown(service), registered_at: now() }
    },
    async dns_unregister(request, call) {
      admitChange('dns_unregister', request, call)
      const { name, namespace, port, protocol } = request
      const service = {
        name: queryText(name),
        namespace: queryText(namespace),
        protocol: queryText(protocol) || 'tcp',
        port: Number(port),
      }
      return { removed: await services.remove(service), generated_at: now() }
    },
    dns_list: find,
    dns_describe: find,
  }
}

function shown(service: Service): object {
  const { ttl_seconds: ttl } = service
  return { ...service, ...(ttl !== undefined && { ttl_seconds: float(ttl) }) }
}
