/**
 * `mpreg debug bundle` writes all responses of the monitoring services into one archive, to analyse
 * later or to share. Nodes mask secrets in their settings, but not in log lines or in a heap
 * snapshot (`--heap`), which contains every secret of the process. The archive is therefore
 * readable only by its owner, who should review it before sharing it.
 */
import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import type { Command } from 'commander'
import { type WalkFlags, walkOptions, walkOptionsOf } from '../doctor/doctor.ts'
import { walkFabric } from '../doctor/fabric-walk.ts'
import { answerFailure } from '../monitoring/answers.ts'
import { asJson, type MonitorAnswer, MonitorClient } from '../monitoring/client.ts'
import { monitoringUrls, tokenOf } from '../options/monitoring-options.ts'
import { positiveInteger } from '../options/option-values.ts'
import { CommandFailure, EXIT_FAILURE } from '../output/outcome.ts'
import { notice, printResult } from '../output/remark.ts'
import { Archive } from './archive.ts'
import { type BundledFile, questionsFor } from './questions.ts'

interface BundleFlags extends WalkFlags {
  readonly out: string
  readonly all?: boolean
  readonly profile?: number
  readonly heap?: boolean
}

interface NodeManifest {
  readonly url: string
  readonly directory: string
  readonly files: BundledFile[]
}

/**
 * A response that is missing from the archive and must be reported, either because an option
 * explicitly requested it or because it needs a token.
 */
interface Gap {
  readonly what: string | undefined
  readonly why: string
}

export function declareDebugCommands(debug: Command, version: string): void {
  walkOptions(debug.command('bundle'))
    .description('Collect the diagnostic reports of nodes in one archive.')
    .requiredOption('--out <file>', 'archive to write, such as bundle.tar.gz')
    .option('--all', 'include all nodes that can be found through the named ones')
    .option('--profile <seconds>', 'also record a CPU profile of this length', positiveInteger)
    .option(
      '--heap',
      'also take a heap snapshot. It contains every secret of the process, and blocks the node meanwhile',
    )
    .action(async (flags: BundleFlags) => {
      const clients = await nodesOf(flags)
      const archive = new Archive(flags.out)
      try {
        const nodes: NodeManifest[] = []
        const gaps: Gap[][] = []
        const taken = new Set(['manifest.json'])
        for (const client of clients) {
          const collected = await collect(client, flags, archive, taken)
          nodes.push(collected.node)
          gaps.push(collected.gaps)
        }
        const manifest = {
          format: 1,
          created_at: new Date().toISOString(),
          mpreg_version: version,
          nodes,
        }
        await archive.add('manifest.json', Buffer.from(`${JSON.stringify(manifest, null, 2)}\n`))
        await archive.close()
        const files = nodes.flatMap((node) => node.files)
        const missing = files.filter(({ sha256 }) => sha256 === null).length
        printResult(
          '✅',
          `${flags.out}: ${files.length - missing} answers of ${nodes.length} nodes`,
        )
        if (missing > 0) notice(`${missing} requests got no answer; manifest.json says why.`)
        for (const line of gaps.flatMap(gapLines)) {
          notice(line)
          process.exitCode = EXIT_FAILURE
        }
        if (missing === files.length) throw new CommandFailure('Error: No node answered anything.')
      } catch (error) {
        archive.discard()
        throw error
      }
    })
}

async function nodesOf(flags: BundleFlags): Promise<readonly MonitorClient[]> {
  const urls = monitoringUrls(flags)
  const named = [...new Set(urls)].map(
    (url) => new MonitorClient({ url, token: tokenOf(flags), timeoutMs: flags.timeout * 1000 }),
  )
  if (flags.all !== true) return named
  const { nodes, unreachable } = await walkFabric(urls, walkOptionsOf(flags))
  for (const { error } of unreachable) notice(`Left out: ${error}`)
  return nodes.map(({ client }) => client)
}

/**
 * Collects the responses of one node, one request at a time. This limits the load on a struggling
 * node and keeps only one response in memory.
 */
async function collect(
  client: MonitorClient,
  flags: BundleFlags,
  archive: Archive,
  taken: Set<string>,
): Promise<{ readonly node: NodeManifest; readonly gaps: Gap[] }> {
  const directory = reserveName(
    taken,
    client.url.replace(/^https?:\/\//i, '').replace(/[^A-Za-z0-9.-]+/g, '_'),
  )
  const files: BundledFile[] = []
  const gaps: Gap[] = []
  notice(`Asking ${client.url} ...`)
  for (const { file, path, timeoutMs, wanted } of await questionsFor(client, flags)) {
    const { dir, ext, name: stem } = posix.parse(`${directory}/${file}`)
    const name = reserveName(taken, `${dir}/${stem}`, ext)
    try {
      const answer = await client.get(path, timeoutMs === undefined ? {} : { timeoutMs })
      const { bytes, latencyMs, status } = answer
      // Error responses are archived too, because they contain the reason.
      await archive.add(name, bytes)
      const error =
        status !== 200 && (wanted !== undefined || WANTS_TOKEN.has(status))
          ? reasonOf(answer)
          : null
      if (error !== null) gaps.push({ what: wanted, why: error })
      files.push({
        endpoint: path,
        file: name,
        status,
        bytes: bytes.length,
        sha256: sha256(bytes),
        duration_ms: latencyMs,
        error,
      })
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error
      const text = withoutHead(error)
      if (wanted !== undefined) gaps.push({ what: wanted, why: text })
      files.push({
        endpoint: path,
        file: null,
        status: null,
        bytes: 0,
        sha256: null,
        duration_ms: null,
        error: text,
      })
    }
  }
  return { node: { url: client.url, directory, files }, gaps }
}

/**
 * The HTTP statuses that mean that the request had no valid token, or that the node has no token
 * configured.
 */
const WANTS_TOKEN: ReadonlySet<number> = new Set([401, 403])

/**
 * Describes what is missing for one node. All requests that were refused for lack of a token have
 * the same reason, so they share one line.
 */
function gapLines(gaps: readonly Gap[]): string[] {
  const [first, ...others] = gaps.filter(({ what }) => what === undefined)
  return [
    ...(first === undefined
      ? []
      : [`Missing: ${others.length + 1} reports that need a token. ${first.why}`]),
    ...gaps.flatMap(({ what, why }) => (what === undefined ? [] : [`Missing: ${what}. ${why}`])),
  ]
}

function reasonOf(answer: MonitorAnswer): string {
  return withoutHead(answerFailure(asJson(answer)))
}

function withoutHead({ message }: CommandFailure): string {
  return message.replace(/^Error: /, '')
}

/**
 * Reserves and returns a name that is not yet taken, ignoring case. Names that collide after
 * special characters have been replaced get a numeric suffix.
 */
function reserveName(taken: Set<string>, stem: string, ending = ''): string {
  let name = `${stem}${ending}`
  for (let number = 2; taken.has(name.toLowerCase()); number++) name = `${stem}-${number}${ending}`
  taken.add(name.toLowerCase())
  return name
}

function sha256(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex')
}
