/**
 * Checks that each question in docs/reference/questions.md is answered by its command, exactly as
 * written there, in a fabric of three nodes and two clusters.
 */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { mpreg } from '../../support/run-mpreg.ts'
import { type AskedFabric, createAskedFabric } from './asked-fabric.ts'

let fabric: AskedFabric
beforeAll(async () => {
  fabric = await createAskedFabric()
})
afterAll(() => fabric?.[Symbol.asyncDispose]())

const urlOf = (index: number): string => fabric.nodes[index]?.node.url ?? ''

/** The output that the commands of each question must print, in order. */
const answers: Readonly<Record<string, () => readonly (string | RegExp)[]>> = {
  'Where do I connect?': () => [`"${urlOf(1)}"`],
  'Are this node and its fabric healthy?': () => [/Health +│ \w+ score=/],
  'Is one cluster healthy?': () => [/"cluster_id": "beta",\s+"status": "healthy"/],
  'What is wrong, and why?': () => [/^healthy$|event_loop_stalled|cpu_starved/m],
  'What can I ask this node over HTTP?': () => ['/health/summary'],
  'How loaded are calls, topics, queues and the cache?': () => [/"total_operations": [1-9]/],
  'How loaded is each node?': () => [/nodes 3 {2}clusters 2/],
  'How has the request rate changed in recent hours?': () => ['"metric":"requests_per_second"'],
  // On a busy machine some alerts do fire.
  'Which alerts fire?': () => [/^no alerts$|\$ mpreg monitor acknowledge /m],
  'Are alert notifications being delivered?': () => [
    'mpreg_alert_notifications_total{outcome="failed"} 0',
  ],
  'Which nodes does this node see?': () => [`"url": "${urlOf(2)}"`],
  'Which addresses and loads do nodes announce?': () => [/"active_clients": \d/],
  'Is discovery working as a whole?': () => [/"exports_total": \d/],
  'Who provides a function?': () => [`* ${urlOf(2)} (beta): chosen`],
  'Who gets a message on a topic?': () => ['none of 3 nodes has a subscription that matches'],
  'Which queues are in trouble?': () => ['orders'],
  'Where is a queue, and why does it not drain?': () => [urlOf(0)],
  'With which error did messages fail?': () => ['no such article'],
  'Why was a command not found?': () => ["version 1.0.0 does not satisfy '>=2'"],
  'How old are the exported service summaries?': () => ['Summary Export Lag (s)'],
  'Which namespaces are exported?': () => [/│ orders +│ [1-9]/],
  'Why is a summary missing?': () => ['"service_id": "orders.price"', '"default_allow": true'],
  'Is the cache of discovery queries out of date?': () => ['"deltas_applied"', '"resynced": true'],
  'Why was a discovery query denied or rate limited?': () => ['"entries"'],
  'Why are nodes missing from the cluster map?': () => ['"nodes": []'],
  'Where can clients go if a node is down?': () => [
    new RegExp(`"ingress": \\{\\s+"beta": \\[\\s+"${urlOf(2)}"`),
  ],
  'How does traffic reach a cluster?': () => [`alpha > beta, next to ${urlOf(2)}`],
  'How is a slow or lost cluster being handled?': () => [/^recovery beta: (?:healthy|slow)/],
  'Who has not voted on a proposal?': () => [new RegExp(` no vote +.*${urlOf(1)}`)],
  'Why were other routes to a cluster rejected?': () => ['"filtered_reason": "avoid_clusters"'],
  'Do calls loop or exceed the hop limit?': () => [/^mpreg_rpc_loops_total 0$/m],
  'Are routes rejected because of their signature?': () => [
    /^(?!.*mpreg_route_rejections_total\{reason="signature"\} [1-9])/s,
  ],
  'Are link-state areas misconfigured?': () => ['"area_mismatch_rejects": 0'],
  'Which ports does the node listen on?': () => [`"endpoint": "${urlOf(0)}"`],
  'Are the links healthy?': () => [/"failed_connections": 0/],
  'Does the node keep its state on disk?': () => ['"enabled": false'],
  'What has the node logged about peers that left?': () => [`peer=${fabric.visitor}`],
  'Does the DNS gateway answer?': () => [/"dns_gateway": \{\s+"enabled": true/],
  'Why does a service have no DNS record?': () => [/"targets": \[\s+"127\.0\.0\.1"/],
  'Who changed what?': () => [/service feed/i],
  'Who changed the namespace rules?': () => ['"entries": []'],
  'What happened to a call?': () => [/│ execute orders\.price +│/],
  'Can I take a node out safely?': () => ['shop is drained', 'shop takes work.'],
}

const page = readFileSync(path.join(root, 'docs/reference/questions.md'), 'utf8')
const rows = [...page.matchAll(/^\| ([^|]+\?) \| (.+) \|$/gm)].map(
  ([, question = '', cell = '']) => ({
    question,
    commands: [...cell.matchAll(/`((?:mpreg|curl) [^`]+)`/g)].map(
      ([, command]) => command as string,
    ),
  }),
)

describe('an operator asks the fabric', () => {
  it('exactly the questions that the guide answers', () => {
    expect(rows.map(({ question }) => question)).toEqual(Object.keys(answers))
  })

  it.each(rows)('$question', async ({ commands, question }) => {
    const expected = answers[question]?.() ?? []
    expect(commands).toHaveLength(expected.length)
    for (const [index, command] of commands.entries()) {
      const { code, said } = await run(command)
      expect(said).toMatch(expected[index] ?? '')
      // The doctor may report a finding when the machine is busy with other tests.
      if (command !== 'mpreg doctor') expect({ command, code }).toEqual({ command, code: 0 })
    }
  })
})

async function run(
  command: string,
): Promise<{ readonly code: number | null; readonly said: string }> {
  const [program, ...words] = [...command.matchAll(/'([^']*)'|"([^"]*)"|(\S+)/g)].map(
    ([, single, double, bare]) => single ?? double ?? bare ?? '',
  )
  if (program === 'mpreg') {
    const { code, stderr, stdout } = await mpreg(words, fabric.env)
    return { code, said: stdout + stderr }
  }
  const response = await fetch(
    (words.at(-1) ?? '').replace('$MPREG_MONITORING_URL', fabric.env.MPREG_MONITORING_URL ?? ''),
  )
  return { code: response.ok ? 0 : 22, said: await response.text() }
}
