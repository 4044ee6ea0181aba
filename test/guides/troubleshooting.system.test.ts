/** Types every command of the page Troubleshooting, against real nodes and in a small project. */
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { createNode, type Node, type SettingsInput } from '../../src/node/app/index.ts'
import { waitUntil } from '../../src/tools/testing/index.ts'
import { endLeftovers, type Running, startCommand } from '../support/run-mpreg.ts'

const TOKEN = 'the-token-of-this-test-and-no-other'
const page = readFileSync(path.join(root, 'docs/operate/troubleshooting.md'), 'utf8')
const commands = commandsIn(page)

interface Expected {
  readonly printed: RegExp
  /** The default is 0. */
  readonly code?: number
  /** The command runs until it is interrupted. */
  readonly isEndless?: true
}

/** What each command must print. A command of the page that is missing here fails its test. */
const EXPECTED: Readonly<Record<string, Expected>> = {
  'mpreg doctor': { printed: /policy_blocks_peer/, code: 1 },
  'mpreg investigate': { printed: /^Problem /m },
  'mpreg trace show TRACE_ID': { printed: /RangeError: sold out\n +at .*troubleshooting/ },
  'mpreg logs --id TRACE_ID': { printed: /None of the lines that the nodes keep matches/ },
  'mpreg trace list checkout --failed --since 10m': { printed: /failed .* checkout +RangeError/ },
  'mpreg trace list --slow': { printed: /No kept trace matches|Open one/ },
  'mpreg tap checkout --slower-than 500ms --for 5s': { printed: /^Watching\./m },
  'mpreg logs --text started': { printed: /working .*node started/ },
  'mpreg logs --follow --scope fabric.router --for 5s': { printed: /^Following working\./m },
  'mpreg monitor log --scope fabric.router --for 10m': { printed: /debug_scopes.*fabric\.router/ },
  'mpreg monitor log-lines': { printed: /node started/ },
  'mpreg --verbose server start': { printed: /MPREG_URL=ws:/, isEndless: true },
  'mpreg --verbose client call echo 1': { printed: /mpreg\.client\.api: request/ },
  'mpreg monitor status': { printed: /Health/ },
  'mpreg monitor health --summary': { printed: /"health_summary"/ },
  'mpreg monitor transport-endpoints': { printed: /"endpoint": "ws:/ },
  'mpreg monitor metrics --system unified': { printed: /"unified_metrics"/ },
  'mpreg monitor persistence': { printed: /"persistence_snapshots"/ },
  'mpreg monitor dns': { printed: /"status": "running"/ },
  'mpreg monitor endpoints': { printed: /"\/routing\/trace"/ },
  'mpreg monitor metrics-watch': { printed: /"unified_metrics"/, isEndless: true },
  'mpreg monitor persistence-watch': { printed: /"persistence_snapshots"/, isEndless: true },
  'mpreg monitor dns-watch': { printed: /"dns_gateway"/, isEndless: true },
  'mpreg doctor --url ws://MISSING-NODE:10000': { printed: /a rule forbids it/, code: 1 },
  'mpreg client list-peers --scope region --format table': { printed: /gamma/ },
  'mpreg client call cluster_map': { printed: /"cluster_id": "alpha"/ },
  'mpreg explain peer ws://WORKING-NODE:10000 --url ws://MISSING-NODE:10000': { printed: /alhpa/ },
  'mpreg discovery status': { printed: /"summary_export"/ },
  'mpreg report namespace-health': { printed: /Namespace Export Health/ },
  'mpreg report export-lag': { printed: /Delta Lag/ },
  'mpreg explain function NAME': { printed: /price: runs_there/ },
  'mpreg explain peer URL': { printed: /^peer \S+: linked/ },
  'mpreg debug fabric-churn-trace --output-json artifacts/evidence/churn.json': {
    printed: /success=true/,
  },
  'mpreg explain route gamma': { printed: /alpha > gamma/ },
  'mpreg monitor route-trace --destination gamma': { printed: /"forwarding_plan"/ },
  'mpreg monitor route-metrics': { printed: /"hold_down_rejects"/ },
  'mpreg monitor link-state': { printed: /"area_mismatch_rejects"/ },
  'mpreg debug vitest-evidence-harness --manifest flaky.json --output-dir artifacts/evidence': {
    printed: /^report_json=artifacts\/evidence\/\w+\/evidence_report\.json$/m,
  },
  'mpreg debug vitest-log-digest --log run.log': { printed: /^total_lines=[1-9]/m },
  'mpreg debug analyze-auto-discovery-diag-log --log run.log': {
    printed: /connect_successes=[1-9]/,
  },
  'mpreg debug analyze-peer-dial-diag --log run.log': { printed: /^entries=[1-9]/m },
  'mpreg debug peer-dial-saturation-report --log run.log': { printed: /^entries=[1-9]/m },
  'mpreg debug NAME.py': { printed: /^total_lines=[1-9]/m },
}

/** A test whose nodes dial each other, so that the tools for logs have something to read. */
const FLAKY_TEST = `import { it } from 'vitest'
import { createNode } from '${pathToFileURL(path.join(root, 'src/index.ts'))}'

it('links two nodes', async () => {
  const settings = { port: 0, monitoringEnabled: false }
  const first = await createNode(settings)
  await first.start()
  const second = await createNode({ ...settings, peers: [first.url] })
  second.register('ready', () => true)
  await second.start()
  while (!(await first.call('ready').catch(() => false))) await new Promise((go) => setTimeout(go, 50))
  await Promise.all([first.stop(), second.stop()])
})
`

const project = mkdtempSync(path.join(tmpdir(), 'mpreg-troubleshooting-'))
const nodes: Node[] = []
let working: Node
let far: Node
let missing: Node
let traceId: string

beforeAll(async () => {
  working = await start({
    name: 'working',
    ...bridged('alpha', 'gamma'),
    dnsGatewayEnabled: true,
    fabricLinkStateMode: 'prefer',
  })
  far = await start({ name: 'far', ...bridged('gamma', 'alpha'), peers: [working.url] })
  missing = await start({ name: 'missing', clusterId: 'alhpa', peers: [working.url] })
  far.register('price', () => 1)
  await waitUntil('gamma is reached', () => working.call('price').then(Boolean, () => false))
  working.register('checkout', () => Promise.reject(new RangeError('sold out')))
  traceId = (await working.call('checkout').catch((error) => error.traceId)) as string

  mkdirSync(path.join(project, 'node_modules'))
  symlinkSync(path.join(root, 'node_modules/vitest'), path.join(project, 'node_modules/vitest'))
  const manifest = {
    tests: ['flaky.test.ts::links two nodes'],
    runner_args: ['--experimental.viteModuleRunner=false'],
    env_overrides: [...new Set(page.match(/MPREG_DEBUG_\w+=1/g))],
  }
  await writeFile(path.join(project, 'package.json'), '{ "type": "module" }')
  await writeFile(path.join(project, 'flaky.test.ts'), FLAKY_TEST)
  await writeFile(path.join(project, 'flaky.json'), JSON.stringify(manifest))
  // `doctor` looks at once, but `investigate` begins with the problems of the node's latest round.
  const investigation = async () => (await type('mpreg investigate').finished).stdout
  await vi.waitUntil(async () => /^Problem /m.test(await investigation()), {
    timeout: 120_000,
    interval: 1_000,
  })
})

afterAll(async () => {
  endLeftovers()
  await Promise.all(nodes.map((node) => node.stop()))
  rmSync(project, { recursive: true, force: true })
})

describe('the page Troubleshooting', () => {
  it('has its commands found in code blocks, in tables and in sentences', () => {
    const text =
      '| `mpreg a` | `mpreg b\n--c` |\n`npx mpreg`\n   ```sh\n   X=1 mpreg d\n\n   curl e\n   ```'
    expect(commandsIn(text)).toEqual(['mpreg a', 'mpreg b --c', 'X=1 mpreg d', 'curl e'])
    expect(commands).toEqual(expect.arrayContaining(Object.keys(EXPECTED)))
  })

  it.for(commands)('has a command that works: %s', async (command) => {
    const expected = EXPECTED[command]
    if (expected === undefined) throw new Error('Add what this command prints to EXPECTED.')
    const running = type(command)
    if (expected.isEndless) {
      await running.printed(expected.printed)
      running.process.kill('SIGINT')
    }
    const { code, stderr, stdout } = await running.finished
    expect(stdout + stderr).toMatch(expected.printed)
    expect(code, stderr).toBe(expected.code ?? 0)
  })

  it('names HTTP paths that the node serves', async () => {
    const paths = page.match(/(?<=`)\/[a-z][^`]*(?=`)/g) ?? []
    expect(paths.length).toBeGreaterThan(10)
    for (const one of paths)
      expect((await fetch(working.monitoringUrl + one)).status, one).toBe(200)
  })
})

/** Returns each line of a shell block, and each `mpreg …` in the text, in the order of the page. */
function commandsIn(text: string): string[] {
  const found = [...text.matchAll(/```(\w*)\n([^`]*)```|`([^`]+)`/g)].flatMap(
    ([, language, block, inline = '']) => {
      const lines = block?.split('\n') ?? [inline]
      const isCommand = (line: string) => language === 'sh' || /(?<!uv run )\bmpreg \S/.test(line)
      return lines.filter(isCommand).map((line) => line.trim().replace(/\s+/g, ' '))
    },
  )
  return [...new Set(found)].filter((line) => line !== '')
}

/** Runs a command in a shell, with real values in place of the page's placeholders. */
function type(command: string): Running {
  const [log = 'run.log'] = globSync('artifacts/evidence/*/run_*.log', { cwd: project })
  const line = command
    .replace('ws://WORKING-NODE:10000', working.url)
    .replace('ws://MISSING-NODE:10000', missing.url)
    .replace('TRACE_ID', traceId)
    .replace(/ URL$/, ` ${far.url}`)
    .replace(/ NAME$/, ' price')
    .replace('NAME.py', 'pytest_log_digest.py --log run.log')
    .replace('run.log', log)
  const env = {
    PATH: [path.join(root, 'bin'), process.env.PATH].join(path.delimiter),
    MPREG_URL: working.url,
    MPREG_MONITORING_TOKEN: TOKEN,
    // The node of `mpreg server start` must not take a fixed port of this machine.
    MPREG_PORT: '0',
    MPREG_REGISTRY: path.join(project, 'registry.json'),
  }
  return startCommand('sh', ['-c', `exec env ${line}`], { cwd: project, env })
}

function bridged(clusterId: string, remoteClusterId: string): SettingsInput {
  const explicitBridges = [{ remoteClusterId }]
  return { clusterId, federationConfig: { federationMode: 'explicit_bridging', explicitBridges } }
}

async function start(settings: SettingsInput): Promise<Node> {
  const common = { port: 0, monitoringPort: 0, monitoringToken: TOKEN }
  const node = await createNode({ ...common, ...settings }, { logSink: () => {} })
  nodes.push(node)
  await node.start()
  return node
}
