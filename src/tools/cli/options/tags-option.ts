import { InvalidArgumentError, Option } from 'commander'
import { asSentence } from '../../../core/telemetry/index.ts'
import { readTags, type Tags, tagsText } from '../../../jobs/wire/index.ts'

export interface TagsFlag {
  readonly tags?: Tags
}

/** A repeated option adds its tags, because dropping the earlier ones would widen a filter. */
export function tagsOption(meaning = 'only those with all of these tags'): Option {
  return new Option('--tags <tags>', `${meaning}, as in tenant=acme,customer=c-17`).argParser(
    (text: string, before: Tags | undefined) => {
      const tags = readTags(before ? `${tagsText(before)},${text}` : text)
      if (typeof tags === 'string') throw new InvalidArgumentError(asSentence(tags))
      return tags
    },
  )
}
