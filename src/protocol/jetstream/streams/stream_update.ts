/** Which updates a stream allows, and which settings need every node of a cluster to be upgraded. */
import { BadTransform, SubjectTransform } from "../../subjects/subject_transform.ts";
import { isChannelPattern, overlap } from "../../subjects/subjects.ts";
import { type ApiError, ApiErrors, invalidStream } from "../api_error.ts";
import { refusalToChangeOptions } from "./publish_options.ts";
import type { SubjectRule } from "./stream_additions.ts";
import type { StreamConfig } from "./stream_config.ts";

/** Returns the reason to refuse an update from `present` to `wanted`, if there is one. */
export function refusalToChange(present: StreamConfig, wanted: StreamConfig): ApiError | undefined {
  const refuse = (what: string) => invalidStream(`stream configuration update can not ${what}`);
  if (wanted.name !== present.name) return invalidStream("stream configuration name must match original");
  if (wanted.storage !== present.storage) return refuse("change storage type");
  if ((wanted.retention === "workqueue") !== (present.retention === "workqueue")) {
    return refuse("change retention policy to/from workqueue");
  }
  if (present.sealed && !wanted.sealed) return refuse("unseal a sealed stream");
  // A seal denies both anyway.
  if (!present.sealed && present.deny_delete && !wanted.deny_delete) return refuse("cancel deny message deletes");
  if (!present.sealed && present.deny_purge && !wanted.deny_purge) return refuse("cancel deny purge");
  // Removing the mirror is allowed: it promotes the stream.
  if (wanted.mirror !== undefined && JSON.stringify(wanted.mirror) !== JSON.stringify(present.mirror)) {
    return ApiErrors.mirrorChanged;
  }
  if (present.allow_msg_ttl === true && wanted.allow_msg_ttl !== true) {
    return invalidStream("message TTL status can not be disabled");
  }
  if (present.allow_msg_schedules === true && wanted.allow_msg_schedules !== true) {
    return invalidStream("message schedules can not be disabled");
  }
  return refusalToChangeOptions(present, wanted);
}

/**
 * Names a setting that a node of the first release with JetStream cannot apply: that node would crash, or store the stream
 * differently from the others.
 */
export function settingOfNewerRelease(wanted: StreamConfig, present: StreamConfig | undefined): string | undefined {
  const subject = wanted.subjects.find((each) => !isSubjectOfFirstRelease(each));
  if (subject !== undefined) return `the subject "${subject}"`;
  const rule = rulesOf(wanted).find((each) => !isRuleOfFirstRelease(each));
  if (rule !== undefined) return `the destination "${rule.dest}"`;
  if (present === undefined) return undefined;
  if (present.retention !== wanted.retention) return "a change of the retention policy";
  return present.mirror !== undefined && wanted.mirror === undefined ? "the removal of a mirror" : undefined;
}

/** Names a destination that needs `Feature.randomTransforms`. A node without it would store the subject unchanged. */
export function randomTransformOf(config: StreamConfig): string | undefined {
  const rule = rulesOf(config).find(({ dest }) =>
    /\{\{\s*(random\s*\(|partition\s*\(\s*0)|\{\{[^.]*(\+\d|\d{10})/i.test(dest)
  );
  return rule && `the destination "${rule.dest}"`;
}

function rulesOf({ mirror, sources = [], subject_transform: own, republish }: StreamConfig): SubjectRule[] {
  const origins = mirror === undefined ? sources : [mirror, ...sources];
  return [own, republish, ...origins.flatMap((each) => each.subject_transforms)].filter((rule) => rule !== undefined);
}

function isSubjectOfFirstRelease(subject: string): boolean {
  return isChannelPattern(subject) && !subject.startsWith("$JS.") && !overlap("$JS.API.>", subject);
}

function isRuleOfFirstRelease({ src, dest }: SubjectRule): boolean {
  try {
    return dest === "" || new SubjectTransform(src || ">", dest, "complete") !== undefined;
  } catch (error) {
    if (error instanceof BadTransform) return false;
    throw error;
  }
}
