/** Checks the switch of the patches. Only this file needs their table at run time. */
import { disabledPatches, PATCH_SWITCH } from './patch.ts'
import { PATCHES } from './patch-table.ts'

/** An unknown name is no error, because it may be that of a later release. */
export function patchSwitchWarnings(): string[] {
  const names = ['all', ...Object.keys(PATCHES)]
  return disabledPatches()
    .filter((name) => !names.includes(name))
    .map(
      (name) =>
        `${PATCH_SWITCH} has the unknown name ${JSON.stringify(name)}, which switches nothing off. Use ${names.join(', ')}`,
    )
}
