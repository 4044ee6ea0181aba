/** Reads encryption keys from the environment, because other users can see a command line. */
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import type { EncryptionOptions } from '../../../jobs/encryption/index.ts'
import { firstLine, UsageError } from '../output/outcome.ts'
import { environmentText } from './option-values.ts'

const LIST = 'MPREG_ENCRYPTION_KEYS'
const MODULE = 'MPREG_ENCRYPTION_MODULE'

/** @throws {UsageError} If the keys are unusable. The message shows none of them. */
export async function givenKeys(): Promise<EncryptionOptions | undefined> {
  const [list, file] = [environmentText(LIST), environmentText(MODULE)]
  if (list !== undefined && file !== undefined)
    throw new UsageError(`Set ${LIST} or ${MODULE}, not both.`)
  const given = file === undefined ? list && keysInList(list) : await keysOfModule(file)
  if (!given) return undefined
  const { checkEncryption } = await import('../../../jobs/encryption/index.ts')
  try {
    checkEncryption(given)
  } catch (cause) {
    const variable = file === undefined ? LIST : MODULE
    throw new UsageError(`${variable} is unusable: ${firstLine(cause)}`, { cause })
  }
  return given
}

/** The first key encrypts what the command stores. */
function keysInList(list: string): EncryptionOptions {
  const pairs = list.split(',').map((pair) => /^\s*([^\s:]+):([\w+/=-]{43,64})\s*$/.exec(pair))
  const keys = pairs.map((found): [string, string] => {
    if (found !== null) return [found[1] as string, found[2] as string]
    throw new UsageError(
      `${LIST} must have the form ID:KEY,ID:KEY, with each key in Base64 or hexadecimal text.`,
    )
  })
  return { current: keys[0]?.[0] ?? null, keys: Object.fromEntries(keys) }
}

async function keysOfModule(file: string): Promise<EncryptionOptions> {
  const exported = await import(pathToFileURL(path.resolve(file)).href).catch((cause: unknown) => {
    throw new UsageError(`${file}, which ${MODULE} names, cannot be loaded: ${firstLine(cause)}`, {
      cause,
    })
  })
  if (exported.encryption !== undefined) return exported.encryption
  throw new UsageError(`${file}, which ${MODULE} names, must export 'encryption'.`)
}
