/** The settings from which a node discovers other nodes and clusters. */
import {
  boolean,
  defaultsOf,
  list,
  nullable,
  object,
  oneOf,
  openUrl,
  optional,
  path,
  port,
  refine,
  required,
  seconds,
  secret,
  setting,
  text,
  url,
} from './kinds.ts'

const dnsPeerUrl = url('ws', 'wss', 'tcp', 'tcps', 'dns+srv', 'dns+srv+wss', 'dns+ws', 'dns+wss')

/**
 * The URL of a node, or a DNS name that lists nodes. Errors and documentation describe it as a node
 * URL, because that is the common case.
 */
export const peerUrl = refine(
  { ...dnsPeerUrl, name: url('ws', 'wss', 'tcp', 'tcps').name },
  (value, place) => {
    const { port, protocol } = new URL(value)
    if (!/^dns\+wss?:$/.test(protocol) || port !== '') return value
    return place.badValue(
      `needs the port of the nodes, such as ${value.replace(/(?<!\/)\/+$/, '')}:7400; only dns+srv:// gets the port from DNS`,
    )
  },
)

const webServer = refine(text(), (value, place) => {
  const parsed = URL.parse(value.includes('://') ? value : `http://${value}`)
  if (parsed !== null && /^https?:$/.test(parsed.protocol) && parsed.username === '') return value
  return place.badValue(
    'expected a host name, or a URL such as https://consul.example:8501 without user name and password',
  )
})

/**
 * The discovery protocols that each field applies to. Fields that are not listed apply to all
 * protocols.
 */
const sourceFields: Readonly<Record<string, readonly string[]>> = {
  configPath: ['static_config'],
  discoveryUrl: ['http_endpoint'],
  domain: ['dns_srv'],
  service: ['dns_srv'],
  resolverHost: ['dns_srv'],
  resolverPort: ['dns_srv'],
  useTcp: ['dns_srv'],
  timeoutSeconds: ['dns_srv'],
  host: ['consul', 'etcd', 'kubernetes'],
  port: ['consul', 'etcd', 'kubernetes'],
  serviceName: ['consul'],
  datacenter: ['consul'],
  prefix: ['etcd'],
  namespace: ['kubernetes'],
  serviceLabel: ['kubernetes'],
  tokenFile: ['kubernetes'],
  username: ['etcd'],
  password: ['etcd'],
  token: ['http_endpoint', 'consul', 'etcd'],
  caFile: ['http_endpoint', 'consul', 'etcd', 'kubernetes'],
  register: ['http_endpoint', 'consul', 'etcd'],
  registrationTtl: ['http_endpoint', 'consul', 'etcd'],
}

const discoverySource = refine(
  object({
    protocol: required(
      oneOf(['static_config', 'http_endpoint', 'dns_srv', 'consul', 'etcd', 'kubernetes']),
      'Kind of the source.',
    ),
    discoveryInterval: optional(
      nullable(seconds({ min: 0.1 })),
      'Time between queries. The default is 30 for `consul`, `etcd` and `kubernetes`, 60 for `static_config` and `http_endpoint`, and 120 for `dns_srv`.',
    ),
    register: optional(
      boolean(),
      'Also register this node as an entry point to its cluster. This works with `http_endpoint`, `consul` and `etcd`.',
    ),
    registrationTtl: optional(
      nullable(seconds({ min: 1 })),
      'How long the registration lasts without renewal. The default is 60, or 120 for `http_endpoint`.',
    ),
    configPath: optional(nullable(path()), '`static_config`: JSON file with a list `clusters`.'),
    discoveryUrl: optional(
      nullable(openUrl('put the token in the setting token', 'http', 'https')),
      '`http_endpoint`: URL that returns JSON with a list `clusters`.',
    ),
    domain: optional(
      nullable(text()),
      '`dns_srv`: domain of the records. Null means `mpreg.local`.',
    ),
    service: optional(
      nullable(text()),
      '`dns_srv`: service before the domain. Null means `_mpreg._tcp`.',
    ),
    resolverHost: optional(
      nullable(text()),
      '`dns_srv`: name server to ask. Null means the system resolver.',
    ),
    resolverPort: optional(port(), '`dns_srv`: port of the name server. Null means 53.'),
    useTcp: optional(boolean(), '`dns_srv`: ask over TCP.'),
    timeoutSeconds: optional(
      nullable(seconds({ above: 0 })),
      '`dns_srv`: timeout for a query. Null means 2.',
    ),
    host: optional(
      nullable(webServer),
      '`consul`, `etcd`, `kubernetes`: server, or its URL (`https://…`). Null means `localhost`, or the API of the Kubernetes that the node runs in.',
    ),
    port: optional(
      port(),
      'Port of the server, unless the URL contains one. Null means 8500 (`consul`), 2379 (`etcd`), 443 (`kubernetes`).',
    ),
    serviceName: optional(nullable(text()), '`consul`: service. Null means `mpreg-federation`.'),
    datacenter: optional(
      nullable(text()),
      '`consul`: data centre. Null means the data centre of the agent.',
    ),
    prefix: optional(nullable(text()), '`etcd`: key prefix. Null means `/mpreg/fabric/clusters`.'),
    namespace: optional(
      nullable(text()),
      '`kubernetes`: namespace of the services. Null means `default`.',
    ),
    serviceLabel: optional(
      nullable(text()),
      '`kubernetes`: label of the services. Null means `app=mpreg-federation`.',
    ),
    token: optional(
      nullable(secret()),
      '`http_endpoint`, `consul`, `etcd`: token that gives access.',
    ),
    username: optional(
      nullable(text()),
      '`etcd`: user name. Prefer it to `token`, because etcd tokens expire after minutes.',
    ),
    password: optional(nullable(secret()), '`etcd`: password of that user.'),
    tokenFile: optional(
      nullable(path()),
      '`kubernetes`: file with the access token. The default is the token of the pod.',
    ),
    caFile: optional(
      nullable(path()),
      'PEM file with the certificate authorities of the server. With null, the authorities of the system or the pod are used.',
    ),
  }),
  (source, place) => {
    for (const [name, protocols] of Object.entries(sourceFields)) {
      const value = source[name as keyof typeof source]
      if (value !== null && value !== false && !protocols.includes(source.protocol))
        place.setting(name).badValue(`is only for ${protocols.join(', ')}: remove it`)
    }
    const needed = { static_config: 'configPath', http_endpoint: 'discoveryUrl' }[
      source.protocol as string
    ] as 'configPath' | undefined
    if (needed === undefined || source[needed] !== null) return source
    return place
      .setting(needed)
      .problem(
        'settings_missing_key',
        `is missing: a source of the kind ${source.protocol} needs it`,
      )
  },
)

export const autoDiscovery = object({
  enabled: setting(
    boolean(),
    true,
    'Query the registries. Turn this off to stop the queries without removing the back ends.',
  ),
  backends: optional(list(discoverySource), 'The registries to query.'),
})

export const noSources = defaultsOf(autoDiscovery)
