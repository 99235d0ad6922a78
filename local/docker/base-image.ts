import manifest from '../../package.json' with { type: 'json' };
import { UserError } from '../user-error.ts';

/** The image of this package, on which the image of a project is based. */
export const BASE_IMAGE = `order-ingestion:${manifest.version}`;

/** Throws a `UserError` if a project's Dockerfile names another version of our image. Its containers would otherwise keep running that version. */
export function checkBaseImage(dockerfile: string): void {
  const [, image = BASE_IMAGE] = /^\s*FROM\s+(order-ingestion:\d\S*)/im.exec(dockerfile) ?? [];
  if (image !== BASE_IMAGE)
    throw new UserError(
      `Your Dockerfile is based on ${image}, but version ${manifest.version} is installed. Change that line to: FROM ${BASE_IMAGE}`,
    );
}
