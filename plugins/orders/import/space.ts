import { parseSize } from '../../../runtime/configuration.ts';
import { ApiError } from '../../../apis/http/errors.ts';

/**
 * Caps the total size of a process's concurrent uploads at `UPLOAD_SPACE`, where '' means unlimited. A Kubernetes volume's `sizeLimit`
 * cannot do this, because it does not count our temporary files, which are unlinked while open.
 */
export function createUploadSpace(setting: string) {
  const limit = setting === '' ? Infinity : parseSize(setting);
  let used = 0;
  /** Creates a space reservation for one upload. */
  return () => {
    let own = 0;
    /** Throws an `ApiError` if adding `bytes` would exceed the limit. */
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
