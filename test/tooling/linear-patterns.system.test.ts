/**
 * JavaScript matches regular expressions by backtracking, so one text can stall a node. This test
 * has `recheck` analyse every pattern of the product. Its limits count steps, and not time.
 */
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { type Argument, parseSync, Visitor } from 'oxc-parser'
import { check } from 'recheck'
import { expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'

interface Pattern {
  readonly file: string
  /** If the pattern is computed, this is the code that computes it. */
  readonly source: string
  readonly flags: string
  readonly isComputed: boolean
}

/** These run only on the project's own tests and simulations. */
const TRUSTED_FOLDERS = ['src/tools/debug/', 'src/tools/sim/']

/** A file, the start of a pattern in it, and why no user can make that pattern slow. */
const ALLOWED: readonly (readonly [file: string, start: string, reason: string])[] = [
  ['src/cli/main.ts', 'unknown command', 'It reads the command line.'],
  ['src/cluster/tokens/key-forms.ts', '^\\s*#', 'It reads a configured key.'],
  ['src/cluster/users/outages.ts', '\\b(?:database|', 'It reads 300 characters.'],
  ['src/core/base/postgres-url.ts', '#[^@=]', 'It reads the configured URL.'],
  ['src/core/client/http-connection.ts', '\\/+$', 'It reads the configured URL.'],
  ['src/core/rpc/functions/parameters.ts', '', "They read the application's code."],
  ['src/core/settings/value-positions.ts', '(?:[\\s,]|#', 'Its first attempt always matches.'],
  ['src/core/settings/variables.ts', '_SERVICE_', "It reads a variable's name."],
  ['src/core/telemetry/alerts/read-config.ts', '`^(?:', 'An operator writes it.'],
  ['src/core/telemetry/work/names.ts', '(?<!\\w)([', 'It reads 200 characters.'],
  ['src/node/management/profiles/enclosing-name.ts', '', 'They read 300 characters of code.'],
  ['src/node/storage/sqlite/key-uses.ts', 'KEY_PATTERN', 'Its prefix ends the previous attempt.'],
  ['src/observe/diagnosis/alerts/routing.ts', '`^(?:', 'An operator writes it.'],
  ['src/observe/diagnosis/detectors/amounts.ts', '\\B(?=', 'It reads one number.'],
  ['src/observe/tracing/otlp.ts', '^\\s*([^=', 'It reads the configured headers.'],
  ['src/tools/cli/console/output.ts', 'text', 'An operator types it.'],
  ['src/tools/cli/federation/validation.ts', '"(?:', 'It reads a configuration file.'],
  ['src/tools/cli/init/templates.ts', ': [A-Z]', "It reads the package's templates."],
]

const LIMITS = {
  // This only names a pattern whose analysis hangs. Others take about a second at most.
  timeout: 240_000,
  seedingTimeout: null,
  incubationTimeout: null,
  attackTimeout: null,
  recallTimeout: -1,
  randomSeed: 0,
  // The exact analysis of a large pattern takes minutes, so such a pattern is fuzzed.
  maxPatternSize: 40,
  maxNFASize: 3_000,
  attackLimit: 20_000_000,
  maxAttackStringSize: 100_000,
}

/** Finds literals, calls of `RegExp`, and the patterns of schemas. */
function patternsIn(file: string, code: string): Pattern[] {
  const found: Pattern[] = []
  const add = (node: Argument | undefined, flags?: Argument): void => {
    if (node === undefined) return
    const written = code.slice(node.start, node.end)
    // A digit stands for an inserted word or number. One that is a whole group may be any pattern.
    const source =
      node.type === 'TemplateLiteral' && !/\(\?:\$\{\w+\}\)/.test(written)
        ? node.quasis.map(({ value }) => value.cooked).join('9')
        : Object(node).value
    const isComputed = typeof source !== 'string'
    found.push({
      file,
      source: isComputed ? written : source,
      flags: Object(flags).value ?? '',
      isComputed,
    })
  }
  const called = (node: { callee: object; arguments: Argument[] }): void => {
    if (Object(node.callee).name === 'RegExp') add(node.arguments[0], node.arguments[1])
  }
  new Visitor({
    CallExpression: called,
    NewExpression: called,
    Literal(node) {
      if (!('regex' in node)) return
      found.push({ file, source: node.regex.pattern, flags: node.regex.flags, isComputed: false })
    },
    Property({ key, value }) {
      if (Object(key).name === 'pattern' && /^['`]\^/.test(code.slice(value.start, value.end)))
        add(value as Argument)
    },
  }).visit(parseSync(file, code).program)
  return found
}

async function slowOnes(patterns: readonly Pattern[]): Promise<string[]> {
  const slow: string[] = []
  for (const { file, flags, isComputed, source } of patterns) {
    if (isComputed) slow.push(`${file}: ${source} cannot be analysed`)
    // Without an unlimited repetition, the work at each position has a limit.
    if (isComputed || !/[*+]|,\}/.test(source.replace(/\\./g, ''))) continue
    const verdict = await check(source, flags, LIMITS)
    if (verdict.status === 'safe') continue
    const why = verdict.status === 'vulnerable' ? verdict.attack.pattern : verdict.error.kind
    slow.push(`${file}: /${source}/ is slow on ${why}`)
  }
  return slow
}

const patterns = globSync(['src/**/*.{ts,tsx}', 'ui/src/**/*.{ts,tsx}'], { cwd: root })
  .map((file) => file.replaceAll(path.sep, '/'))
  .filter((file) => !/\.test\./.test(file) && !TRUSTED_FOLDERS.some((one) => file.startsWith(one)))
  .flatMap((file) => patternsIn(file, readFileSync(path.join(root, file), 'utf8')))

const allows = ([file, start]: (typeof ALLOWED)[number], pattern: Pattern): boolean =>
  pattern.file === file && pattern.source.startsWith(start)

it("no pattern that can meet a user's text takes more than linear time", async () => {
  expect(patterns.length).toBeGreaterThan(500)
  const checked = patterns.filter((pattern) => !ALLOWED.some((entry) => allows(entry, pattern)))
  expect(await slowOnes(checked)).toEqual([])
}, 900_000)

it('each exception names a pattern that exists', () => {
  expect(ALLOWED.filter((entry) => !patterns.some((one) => allows(entry, one)))).toEqual([])
})

it.each([
  'text.replace(/\\n\\s+at .*/g, "")',
  '/(?<!a)role ".*" is/.test(text)',
  'new RegExp(`a\\\\s*\\\\s*$`)',
  'new RegExp(given)',
  "Type.String({ pattern: '^(a+)+$' })",
])('reports %s', async (code) => {
  expect(await slowOnes(patternsIn('planted.ts', code))).toHaveLength(1)
})
