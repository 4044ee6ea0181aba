/**
 * Adds the help text of each setting to the compiled type declarations, so that editors show it
 * wherever an application specifies settings.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { settingFields } from '../src/core/settings/schema.ts'

const FIELDS = 'export declare const settingFields: {\n'

export function documentSettings(dist: string): void {
  const file = path.join(dist, 'core', 'settings', 'schema.d.ts')
  const [before = '', fields] = readFileSync(file, 'utf8').split(FIELDS)
  if (fields === undefined) throw new Error(`${file} does not declare settingFields`)
  const documented = fields.replace(/^ {4}(\w+): /gm, (line, name: string) => {
    const { help } = settingFields[name as keyof typeof settingFields]
    return `    /** ${help.replaceAll('*/', '*\\/')} */\n${line}`
  })
  writeFileSync(file, before + FIELDS + documented)
}
