/**
 * Writes the generated parts of the documentation: the API reference, all of
 * docs/reference/settings.md and docs/reference/metrics.md, the log tables in
 * docs/reference/log-scopes.md, the tables of docs/reference/patches.md, the actions in
 * docs/reference/cli.md, the tables of the layout in docs/architecture.md and src/, the tools in
 * docs/advanced/debug-tools.md, the files of examples/nextjs in the tutorial, and llms.txt.
 *
 *     node scripts/gen-docs.ts           writes the files
 *     node scripts/gen-docs.ts --check
 *         writes nothing; lists stale files and exits with 1 if there are any
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PATCHES } from '../src/core/base/patches/patch-table.ts'
import { renderSettingsGuide } from '../src/core/settings/guide.ts'
import { createLogScopes, diagnosticChannels } from '../src/core/telemetry/index.ts'
import { definitions } from '../src/node/host/systems/definitions.ts'
import { nodeActions } from '../src/node/management/actions/node-actions.ts'
import { problemActions } from '../src/node/management/actions/problem-actions.ts'
import { silenceActions } from '../src/node/management/actions/silence-actions.ts'
import { clientActions } from '../src/node/management/clients/client-actions.ts'
import { renderMetricsGuide } from '../src/observe/http-api/index.ts'
import { debugTools } from '../src/tools/debug/tools.ts'
import { apiPages } from './api-reference/pages.ts'
import { edgeTable, featureTable, moduleTables } from './layout-tables.ts'
import { llmsText } from './llms-text.ts'
import { features } from './modules.ts'

const docs = join(import.meta.dirname, '..', 'docs')

const pages = [
  ...Array.from(apiPages(), ([page, text]) => ({
    file: join(docs, 'reference', page),
    render: () => text,
  })),
  { file: join(docs, 'reference/settings.md'), render: () => renderSettingsGuide() },
  {
    file: join(docs, 'reference/metrics.md'),
    render: () => renderMetricsGuide(definitions.flatMap(({ metrics = [] }) => metrics)),
  },
  {
    file: join(docs, 'reference/log-scopes.md'),
    render: (old: string) =>
      fill(fill(old, 'components', componentTable()), 'channels', channelList()),
  },
  { file: join(docs, 'reference/patches.md'), render: withPatchTables },
  {
    file: join(docs, 'reference/cli.md'),
    render: (old: string) => fill(old, 'actions', actionTable()),
  },
  {
    file: join(docs, 'architecture.md'),
    // The package has this page but not the sources, so links would lead nowhere.
    render: (old: string) =>
      fill(
        fill(
          old,
          'features',
          featureTable((name) => `\`src/${name}/README.md\``),
        ),
        'edges',
        edgeTable(),
      ),
  },
  {
    file: join(docs, '../src/README.md'),
    render: (old: string) =>
      fill(
        old,
        'features',
        featureTable((name) => `[\`${name}\`](${name}/README.md)`),
      ),
  },
  ...Object.entries(features).map(([name, feature]) => ({
    file: join(docs, `../src/${name}/README.md`),
    render: (old: string) => fill(old, 'modules', moduleTables(feature)),
  })),
  {
    file: join(docs, 'advanced/debug-tools.md'),
    render: (old: string) => fill(old, 'tools', toolTable()),
  },
  { file: join(docs, 'build/tutorial.md'), render: withExampleFiles },
  { file: join(docs, '../llms.txt'), render: () => llmsText(read(join(docs, 'README.md'))) },
]

const stale = pages
  .map(({ file, render }) => ({ file, old: read(file), render }))
  .map(({ file, old, render }) => ({ file, old, text: render(old) }))
  .filter(({ old, text }) => old !== text)

if (process.argv.includes('--check')) {
  for (const { file } of stale) console.error(`${file} is stale: run node scripts/gen-docs.ts`)
  process.exitCode = stale.length === 0 ? 0 : 1
} else {
  for (const { file, text } of stale) {
    writeFileSync(file, text)
    console.log(`wrote ${file}`)
  }
}

function componentTable(): string {
  const rows = Object.entries(
    createLogScopes(...definitions.map(({ logScopes = {} }) => logScopes)).components,
  ).map(([scope, { component, aliases }]) => {
    return `| \`${scope}\` | ${component} | ${aliases.map((alias) => `\`${alias}\``).join(', ')} |`
  })
  return ['| scope | component | also known as |', '| --- | --- | --- |', ...rows].join('\n')
}

function withPatchTables(old: string): string {
  let page = old
  for (const [group, patches] of Map.groupBy(Object.entries(PATCHES), ([, one]) => one.group)) {
    const rows = patches.map(([name, patch]) => {
      const listed = (verb: string, names: readonly string[]) =>
        names.length > 0 && `It ${verb} ${names.map((one) => `\`${one}\``).join(', ')}.`
      const does = [
        listed('replaces', patch.replaces),
        'listens' in patch && listed('listens to', patch.listens),
        'also' in patch && patch.also,
      ]
      return `| \`${name}\` | ${does.filter(Boolean).join(' ')} | ${patch.without} |`
    })
    const head = ['| Name | What it does | Without it |', '| --- | --- | --- |']
    page = fill(page, group, [...head, ...rows].join('\n'))
  }
  return page
}

function channelList(): string {
  return diagnosticChannels.map((channel) => `- \`${channel}\``).join('\n')
}

function actionTable(): string {
  const holders = {
    acknowledge: 'operators and local processes',
    operate: 'operators',
    administer: 'admins',
  }
  const ofSystems = definitions.flatMap(({ actions = [] }) => actions)
  const all = [...problemActions, ...silenceActions, ...nodeActions, ...clientActions, ...ofSystems]
  const bySubject = Map.groupBy(all, ({ subject }) => subject)
  const rows = [...bySubject.values()]
    .flat()
    .map(({ confirm, description, input = {}, name, needsReason, permission, subject }) => {
      const takes = [
        ...Object.keys(input),
        ...(needsReason ? ['reason'] : []),
        ...(confirm ? ['confirm'] : []),
      ]
      const who = holders[permission]
      return `| \`${subject} ${name}\` | ${description} | ${takes.map((one) => `\`${one}\``).join(', ')} | ${who} |`
    })
  return ['| action | what it does | takes | who may |', '| --- | --- | --- | --- |', ...rows].join(
    '\n',
  )
}

function toolTable(): string {
  const rows = debugTools.map(({ aliases = [], name, summary }) => {
    return `| ${[name, ...aliases].map((one) => `\`${one}\``).join(', ')} | ${summary.replace(/\.$/, '')} |`
  })
  return ['| tool | what it does |', '| --- | --- |', ...rows].join('\n')
}

/** Fills each generated section with the file of examples/nextjs that it is named after. */
function withExampleFiles(old: string): string {
  let page = old
  for (const [, name = ''] of old.matchAll(/<!-- generated: (\S+) -->/g)) {
    const source = readFileSync(join(docs, '../examples/nextjs', name), 'utf8')
    page = fill(page, name, `\`\`\`tsx\n// ${name}\n${source}\`\`\``)
  }
  return page
}

/** Replaces the text between the markers of the generated section `name`. */
function fill(page: string, name: string, content: string): string {
  const start = `<!-- generated: ${name} -->\n`
  const from = page.indexOf(start)
  const to = page.indexOf('<!-- end generated -->', from)
  if (from < 0 || to < 0)
    throw new Error(`the page has no marker "${start.trim()}" with an end after it`)
  return `${page.slice(0, from + start.length)}\n${content}\n\n${page.slice(to)}`
}

function read(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return ''
    throw error
  }
}
