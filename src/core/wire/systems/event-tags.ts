/** The tags by which events find their runs. */

type Tags = Readonly<Record<string, string>>

/** Runs and batches have their workflow and key in this tag, by which later events find them. */
export const EVENT_KEY_TAG = 'mpreg.key'
/** The tags for the option `match` begin with this. They are not counted among a job's own. */
export const MATCH_TAG_PREFIX = 'mpreg.match.'
/** A run has one such tag for each matched field of its starting event. */
export const RUN_MATCH_TAG_PREFIX = 'mpreg.match.run.'

export function withoutMatchTags(tags: Tags | undefined): Tags {
  return Object.fromEntries(
    Object.entries(tags ?? {}).filter(([name]) => !name.startsWith(MATCH_TAG_PREFIX)),
  )
}

/** Returns the tags that the application has given. */
export function applicationTags(tags: Tags | undefined): Tags {
  const { [EVENT_KEY_TAG]: _, ...others } = withoutMatchTags(tags)
  return others
}

/** Returns the key of the event that has started a run with these tags. */
export function eventKeyOf(tags: Tags | undefined): string | undefined {
  const lane = tags?.[EVENT_KEY_TAG]
  return lane === undefined ? undefined : keyOfLane(lane)
}

/** A lane is named `WORKFLOW:KEY`. One that is too long is a hash, which is returned as it is. */
export function keyOfLane(lane: string): string | undefined {
  return lane.slice(lane.indexOf(':') + 1) || undefined
}
