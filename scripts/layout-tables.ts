/** Renders scripts/modules.ts for docs/architecture.md and for the READMEs of the features. */
import { type Feature, features } from './modules.ts'

/** @param nameOf Returns the text that leads to the README of a feature. */
export function featureTable(nameOf: (feature: string) => string): string {
  const rows = Object.entries(features).map(([name, { holds }]) => [nameOf(name), holds])
  return table(['Feature', 'What it contains'], rows)
}

export function edgeTable(): string {
  const rows = Object.entries(features).flatMap(([name, { imports = {} }]) =>
    Object.entries(imports).map(([other, reason]) => [`\`${name}\``, `\`${other}\``, reason]),
  )
  return table(['Feature', 'Imports', 'Reason'], rows)
}

/** Returns the table of a feature's modules, and one for each module that orders its folders. */
export function moduleTables({ modules }: Feature): string {
  const all = Object.entries(modules)
  const named = (entries: [string, string][]) =>
    entries.map(([name, holds]) => [`\`${name}\``, holds])
  const ofFolders = all.flatMap(([name, { folders }]) =>
    folders
      ? [table([`Folder of \`${name}\``, 'What it contains'], named(Object.entries(folders)))]
      : [],
  )
  const rows = named(all.map(([name, { holds }]) => [name, holds]))
  return [table(['Module', 'What it contains'], rows), ...ofFolders].join('\n\n')
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows].map((row) => `| ${row.join(' | ')} |`).join('\n')
}
