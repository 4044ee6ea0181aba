/**
 * Checks the Helm chart and the Kubernetes manifest against a real API server, and the Compose
 * files with Compose itself. It needs `helm`, `kubectl`, `kube-apiserver`, `etcd` and
 * `docker-compose` on the PATH. No container runs.
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { settingsOfOperator } from '../../../src/node/app/index.ts'
import { findProgram } from '../../support/installed-programs.ts'
import { type KubernetesApi, startKubernetesApi } from './kubernetes-api.ts'

const has = (...programs: string[]) => programs.every((name) => findProgram(name) !== undefined)
const chart = join(root, 'ops/helm/mpreg')
const APPLY = ['apply', '--server-side', '--validate=strict', '--warnings-as-errors']

interface Variable {
  readonly name: string
  readonly value?: string
  readonly valueFrom?: { secretKeyRef?: { key: string }; fieldRef?: { fieldPath: string } }
}

describe.runIf(has('helm', 'kubectl', 'kube-apiserver', 'etcd'))('Kubernetes', () => {
  let api: KubernetesApi
  beforeAll(async () => {
    api = await startKubernetesApi()
  }, 180_000)
  afterAll(() => api.stop())

  /** The namespace warns about any pod that breaks the strictest Pod Security Standard. */
  async function namespace(name: string): Promise<string> {
    await api.run('kubectl', ['create', 'namespace', name])
    await api.run('kubectl', [
      'label',
      'namespace',
      name,
      'pod-security.kubernetes.io/warn=restricted',
    ])
    return `--namespace=${name}`
  }

  const read = async (where: string, what: string) =>
    JSON.parse((await api.run('kubectl', ['get', where, what, '--output=json'])).stdout)

  it.each([
    ['plain', {}, 3],
    [
      'full',
      {
        image: { tag: 42 },
        extraPorts: [{ name: 'http', port: 3000 }],
        env: [
          { name: 'MPREG_LOG_FORMAT', value: 'json' },
          { name: 'MPREG_DATABASE_CONNECTIONS_MAX', value: 4 },
        ],
        envFrom: [{ secretRef: { name: 'shop' } }],
        serviceAccountName: 'shop',
        networkPolicy: { enabled: true, from: [{ namespaceSelector: {} }] },
        podAnnotations: { team: 'shop', build: 20261226 },
        volumes: [{ name: 'keys', secret: { secretName: 'keys' } }],
        volumeMounts: [{ name: 'keys', mountPath: '/keys' }],
      },
      4,
    ],
  ])('accepts the chart with %s values under strict validation', async (name, values, objects) => {
    const where = await namespace(name)
    const input = JSON.stringify(values)
    const template = ['template', 'shop', chart, where, '--values=-']
    const { stdout: manifests } = await api.run('helm', template, input)
    const { stdout } = await api.run('kubectl', [...APPLY, '--filename=-'], manifests)
    expect(stdout.match(/serverside-applied/g)).toHaveLength(objects)
    const { spec } = await read(where, 'service/shop-mpreg')
    const { template: pod } = (await read(where, 'deployment/shop-mpreg')).spec
    expect(pod.metadata.labels).toMatchObject(spec.selector)
  })

  it('installs the chart with valid settings, and replaces the pods if the Secret changes', async () => {
    const where = await namespace('installed')
    const secret = { 'database-url': 'postgres://db.test/shop', 'auth-tokens': '{"shop":"c-81f3"}' }
    const literals = Object.entries(secret).map(([key, value]) => `--from-literal=${key}=${value}`)
    await api.run('kubectl', ['create', 'secret', 'generic', 'mpreg', where, ...literals])
    await api.run('helm', ['lint', '--strict', chart])
    await api.run('helm', ['install', 'mpreg', chart, where])
    const before = (await read(where, 'deployment/mpreg')).spec.template

    const provided: Record<string, string> = {
      ...secret,
      'metadata.name': 'mpreg-5d-x',
      'status.podIP': 'fd00::7',
    }
    const variables = (before.spec.containers[0].env as Variable[]).map(
      ({ name, value, valueFrom }) => [
        name,
        value ?? provided[valueFrom?.secretKeyRef?.key ?? valueFrom?.fieldRef?.fieldPath ?? ''],
      ],
    )
    const { settings, warnings } = settingsOfOperator({
      environment: Object.fromEntries(variables),
    })
    expect(warnings).toEqual([])
    expect(settings).toMatchObject({
      databaseUrl: secret['database-url'],
      advertisedHost: 'fd00::7',
      port: 7400,
      monitoringPort: 7480,
    })
    expect(before.spec.terminationGracePeriodSeconds).toBeGreaterThan(
      2 * settings.drainSeconds + 30,
    )

    const patch = JSON.stringify({ stringData: { 'monitoring-token': 'new' } })
    await api.run('kubectl', ['patch', 'secret/mpreg', where, `--patch=${patch}`])
    await api.run('helm', ['upgrade', 'mpreg', chart, where])
    expect((await read(where, 'deployment/mpreg')).spec.template.metadata).not.toEqual(
      before.metadata,
    )
  })

  it('accepts the StatefulSet under strict validation', async () => {
    const file = `--filename=${join(root, 'ops/kubernetes/mpreg.yaml')}`
    const { stdout } = await api.run('kubectl', [...APPLY, await namespace('stateful'), file])
    expect(stdout.match(/serverside-applied/g)).toHaveLength(3)
  })
})

describe.runIf(has('helm'))('the Helm chart', () => {
  const render = (values: string) =>
    execFileSync('helm', ['template', 'shop', chart, '--values=-'], {
      input: values,
      encoding: 'utf8',
      stdio: 'pipe',
    })

  it.each(['7', '1.4', '20261226', '20261226153000', 'true'])(
    'keeps the value %s as text',
    (text) => {
      const manifests = render(`
      image: { tag: ${text} }
      clusterId: ${text}
      serviceAccountName: ${text}
      secret: { name: ${text}, keys: { databaseUrl: ${text}, authTokens: ${text}, monitoringToken: ${text} } }
      env: [{ name: BUILD, value: ${text} }, { name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }]
      podAnnotations: { build: ${text} }`)
      for (const line of [
        `image: "mpreg:${text}"`,
        `name: MPREG_RELEASE, value: "${text}"`,
        `name: MPREG_CLUSTER_ID, value: "${text}"`,
        `serviceAccountName: "${text}"`,
        `{ name: "${text}", key: "${text}" }`,
        `{ name: "${text}", key: "${text}", optional: true }`,
        `{"name":"BUILD","value":"${text}"}`,
        '{"name":"NODE","valueFrom":{"fieldRef":{"fieldPath":"spec.nodeName"}}}',
        `"build": "${text}"`,
      ])
        expect(manifests).toContain(line)
      expect(manifests).not.toMatch(/\de\+\d/)
    },
  )

  it.each(['1234e56', '20261226153000123456'])(
    'refuses the tag %s, whose digits are lost',
    (tag) => {
      expect(() => render(`image: { tag: ${tag} }`)).toThrow('put it in quotes')
      expect(render(`image: { tag: '${tag}' }`)).toContain(`"mpreg:${tag}"`)
    },
  )

  it('takes variables from whole Secrets, and names a service account only if it is told to', () => {
    const manifests = render('envFrom: [{ secretRef: { name: shop } }]')
    expect(manifests).toContain('envFrom: [{"secretRef":{"name":"shop"}}]')
    expect(manifests).not.toContain('serviceAccountName')
  })
})

describe.runIf(has('docker-compose'))('Compose', () => {
  it.each([
    ['replicas.yaml', 'node', 'postgres'],
    ['compose.yaml', 'oak', 'sqlite'],
  ])('accepts %s, which gives its nodes valid settings', (file, service, mode) => {
    const secrets = {
      POSTGRES_PASSWORD: 'p',
      CLIENT_TOKEN: 'c',
      NODE_TOKEN: 'n',
      MONITORING_TOKEN: 'm',
    }
    const args = ['--file', join(root, 'ops/compose', file), 'config', '--format=json']
    const config = execFileSync('docker-compose', args, { env: { ...process.env, ...secrets } })
    const { environment } = JSON.parse(String(config)).services[service]
    const { settings, warnings } = settingsOfOperator({ environment })
    expect([settings.persistenceConfig?.mode, warnings]).toEqual([mode, []])
  })
})
