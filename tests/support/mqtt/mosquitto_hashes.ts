/** What mosquitto_passwd 2.0.11 has written. */

/** Of the password `d`, in the default format. */
export const PBKDF2_HASH =
  "$7$101$S5EXQtij/qrIqshJ$d9YYU9U6IKq9yk/rvqPU8sj2/z8TIVHoxz8gtyYKUtBMxJV3OiOHRMv75ugJ5e/MuF2Pwau+s3EWzaG1BWWThA==";
/** Of the password `o`, with `-H sha512`, which is the format of Mosquitto 1. */
export const SHA512_HASH =
  "$6$Dgu/tT3Mb5lRPna3$sfyh/hQqun2n754qPUAaLXCcYcY0Hqbn4fzj16/O6XzAqAKwqA3wrXCQTES9gR1n3I+tdb4vlPw2QUlOLw49EQ==";
