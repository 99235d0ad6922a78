import { parseSize } from '../../../runtime/configuration.ts';
import { ApiError } from '../../../apis/http/errors.ts';

/**
 * Limits the bytes of all uploads that a process keeps at the same time. The files are unlinked, so Kubernetes does not count them toward the
 * `sizeLimit` of a volume. `setting` is `UPLOAD_SPACE`, and empty if there is no limit.
 */
export function createUploadSpace(setting: string) {
  const limit = setting === '' ? Infinity : parseSize(setting);
  let used = 0;
  /** Returns the share of one upload. */
  return () => {
    let own = 0;
    /** Throws an `ApiError` unless there is room for more bytes. */
    const requireRoom = (bytes: number): void => {
      const room = `${setting} (UPLOAD_SPACE). Nothing was imported`;
      if (own + bytes > limit)
        throw new ApiError(413, 'FILE_TOO_LARGE', `The file is larger than ${room}: split it, or raise the limit.`);
      if (used + bytes > limit)
        throw new ApiError(
          503,
          'NO_SPACE',
          `Together with other uploads, the file exceeds ${room}: send it again when they have been imported.`,
        );
    };
    return {
      requireRoom,
      /** Throws like `requireRoom`. */
      take(bytes: number): void {
        requireRoom(bytes);
        own += bytes;
        used += bytes;
      },
      release(): void {
        used -= own;
        own = 0;
      },
    };
  };
}
